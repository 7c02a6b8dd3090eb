//! Compiles each lab's solution, starter and wrong answers into this crate. The files are in the `labs` folder, and are
//! written in the same form as a student's answer.

#[path = "../labs/7-slots/solution.rs"]
pub(crate) mod slots;
#[path = "../labs/7-slots/starter.rs"]
pub(crate) mod slots_starter;
#[path = "../labs/7-slots/wrong.rs"]
pub(crate) mod slots_wrong;

#[path = "../labs/8-takeover/solution.rs"]
pub(crate) mod takeover;
#[path = "../labs/8-takeover/starter.rs"]
pub(crate) mod takeover_starter;
#[path = "../labs/8-takeover/wrong.rs"]
pub(crate) mod takeover_wrong;

#[path = "../labs/9-deliver/solution.rs"]
pub(crate) mod deliver;
#[path = "../labs/9-deliver/starter.rs"]
pub(crate) mod deliver_starter;
#[path = "../labs/9-deliver/wrong.rs"]
pub(crate) mod deliver_wrong;

#[path = "../labs/10-once/solution.rs"]
pub(crate) mod once;
#[path = "../labs/10-once/starter.rs"]
pub(crate) mod once_starter;
#[path = "../labs/10-once/wrong.rs"]
pub(crate) mod once_wrong;

#[path = "../labs/11-read/solution.rs"]
pub(crate) mod read;
#[path = "../labs/11-read/starter.rs"]
pub(crate) mod read_starter;
#[path = "../labs/11-read/wrong.rs"]
pub(crate) mod read_wrong;

#[path = "../labs/12-members/solution.rs"]
pub(crate) mod members;
#[path = "../labs/12-members/starter.rs"]
pub(crate) mod members_starter;
#[path = "../labs/12-members/wrong.rs"]
pub(crate) mod members_wrong;
