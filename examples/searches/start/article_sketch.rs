//! Starts `examples/article_sketch`.

fn main() {
    searches::article_sketch::main();
}
