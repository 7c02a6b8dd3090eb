// Makes a double click on a button count as one click. The first click usually brings up the next question or step, and
// the second would act on that before the student has seen it.

export function ignoreDoubleClicks() {
  let wasButtonClicked = false;

  /** @param {MouseEvent} event */
  const dropSecondClick = (event) => {
    // Later clicks in a series count again, so that a student can still step quickly through a run.
    if (event.detail !== 2 || !wasButtonClicked) return;

    event.preventDefault();
    event.stopPropagation();
  };

  /** @param {MouseEvent} event */
  const noteFirstClick = ({ detail, target }) => {
    // In the picture, a double click is the way to deliver a message.
    if (detail === 1) wasButtonClicked = target instanceof Element && target.closest("button:not(#ring *)") !== null;
  };

  // The second press would also move the focus or select text.
  addEventListener("mousedown", dropSecondClick, { capture: true });
  addEventListener("click", dropSecondClick, { capture: true });
  addEventListener("click", noteFirstClick, { capture: true });
}
