//! The entry point of `examples/article_sketch`, whose code is compiled with optimisation in the `searches` library.

fn main() {
    searches::article_sketch::main();
}
