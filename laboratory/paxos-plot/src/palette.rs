//! The colours of the series as a style sheet. Colour-blind readers can distinguish all ten, on paper and on a dark
//! screen.

/// The styles of all drawings. They are plain rules without variables, because some programs that convert drawings for
/// a paper do not support variables.
pub(crate) fn styles() -> String {
    let (light, dark) = (include_str!("plot.css"), include_str!("dark.css"));
    format!("{light}{}@media screen and (prefers-color-scheme: dark) {{\n{dark}{}}}\n", colours(&LIGHT), colours(&DARK))
}

fn colours(hues: &[&str]) -> String {
    hues.iter().enumerate().map(|(index, colour)| format!(".plot .h{index} {{ color: {colour}; }}\n")).collect()
}

/// Blue, orange, green, pink and black are the easiest to distinguish, so they come first. A search has found the
/// colours with the largest minimum distance between any two, as seen with each kind of colour blindness. The tests
/// check this distance.
const LIGHT: [&str; 10] =
    ["#1a4b92", "#e1780d", "#187f64", "#c661a7", "#1d212e", "#159ade", "#503000", "#8b4acb", "#8e3038", "#617200"];

const DARK: [&str; 10] =
    ["#6ba2fe", "#e47821", "#ace5af", "#b867a6", "#aeaeae", "#7fdafe", "#f6b129", "#9843ff", "#c64642", "#dbf941"];

#[cfg(test)]
mod tests;
