//! Defines the colours of the series and builds the style sheet for all drawings. Colour-blind readers can tell all ten
//! colours apart, both on paper and on a dark screen.

/// Returns the CSS for all drawings. It avoids CSS variables, because some programs that convert SVG files for a paper
/// don't support them.
pub(crate) fn styles() -> String {
    let base_rules = include_str!("plot.css");
    let dark_rules = include_str!("dark.css");
    format!(
        "{base_rules}{}@media screen and (prefers-color-scheme: dark) {{\n{dark_rules}{}}}\n",
        hue_rules(&LIGHT_PALETTE),
        hue_rules(&DARK_PALETTE)
    )
}

/// Returns a CSS rule for each colour, with the class names `h0`, `h1` and so on.
fn hue_rules(palette: &[&str]) -> String {
    palette.iter().enumerate().map(|(index, colour)| format!(".plot .h{index} {{ color: {colour}; }}\n")).collect()
}

/// The colours for a light background. Blue, orange, green, pink and black are the easiest to tell apart, so they come
/// first.
///
/// The colours were found by a search that maximised the smallest distance between any two of them, under each kind of
/// colour blindness. The tests check this distance.
const LIGHT_PALETTE: [&str; 10] =
    ["#1a4b92", "#e1780d", "#187f64", "#c661a7", "#1d212e", "#159ade", "#503000", "#8b4acb", "#8e3038", "#617200"];

/// The colours for a dark background.
const DARK_PALETTE: [&str; 10] =
    ["#6ba2fe", "#e47821", "#ace5af", "#b867a6", "#aeaeae", "#7fdafe", "#f6b129", "#9843ff", "#c64642", "#dbf941"];

#[cfg(test)]
mod tests;
