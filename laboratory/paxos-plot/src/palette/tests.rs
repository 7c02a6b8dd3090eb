//! Checks that readers can tell the palettes' colours apart, including readers with each kind of colour blindness.

use super::{DARK_PALETTE, LIGHT_PALETTE};

/// Each palette with its background colour.
const THEMES: [(&[&str; 10], &str); 2] = [(&LIGHT_PALETTE, "#ffffff"), (&DARK_PALETTE, "#14181d")];

/// The accessibility guidelines require a contrast of at least 3:1 with the background (WCAG 2.1, 1.4.11).
#[test]
fn every_colour_contrasts_with_the_background() {
    for (palette, background) in THEMES {
        for colour in palette {
            assert!(contrast_ratio(colour, background) >= 3.0, "{colour} on {background}");
        }
    }
}

/// Any two colours must be at least 0.07 apart in the Oklab colour space, where a difference of 0.02 is just visible.
/// Colours that still look similar can be told apart by their markers.
#[test]
fn no_two_colours_look_alike_with_any_colour_blindness() {
    for (palette, _background) in THEMES {
        for (index, first) in palette.iter().enumerate() {
            for second in &palette[..index] {
                for (vision, matrix) in VISION_MATRICES {
                    let distance = perceived_distance(first, second, matrix);
                    assert!(distance >= 0.07, "{first} and {second}, {vision}: {distance:.3}");
                }
            }
        }
    }
}

/// Returns the Oklab distance between two colours, as seen with one of the [`VISION_MATRICES`].
fn perceived_distance(first: &str, second: &str, matrix: [[f64; 3]; 3]) -> f64 {
    let [first_lab, second_lab] = [first, second].map(|colour| to_oklab(simulate_vision(linear_rgb(colour), matrix)));
    (0..3).map(|axis| (first_lab[axis] - second_lab[axis]).powi(2)).sum::<f64>().sqrt()
}

/// Returns the contrast ratio of two colours, as WCAG defines it.
fn contrast_ratio(first: &str, second: &str) -> f64 {
    let first_luminance = relative_luminance(first) + 0.05;
    let second_luminance = relative_luminance(second) + 0.05;
    first_luminance.max(second_luminance) / first_luminance.min(second_luminance)
}

fn relative_luminance(colour: &str) -> f64 {
    dot_product([0.2126, 0.7152, 0.0722], linear_rgb(colour))
}

/// Converts an sRGB colour such as `#1a4b92` to linear red, green and blue.
fn linear_rgb(colour: &str) -> [f64; 3] {
    [1, 3, 5].map(|offset| {
        let channel = f64::from(u8::from_str_radix(&colour[offset..offset + 2], 16).unwrap()) / 255.0;
        if channel <= 0.04045 { channel / 12.92 } else { ((channel + 0.055) / 1.055).powf(2.4) }
    })
}

/// Applies one of the [`VISION_MATRICES`] to a colour.
fn simulate_vision(rgb: [f64; 3], matrix: [[f64; 3]; 3]) -> [f64; 3] {
    matrix.map(|row| dot_product(row, rgb).clamp(0.0, 1.0))
}

/// Converts linear RGB to Oklab, Ottosson's perceptual colour space.
fn to_oklab(rgb: [f64; 3]) -> [f64; 3] {
    let rgb_to_cones = [
        [0.4122214708, 0.5363325363, 0.0514459929],
        [0.2119034982, 0.6806995451, 0.1073969566],
        [0.0883024619, 0.2817188376, 0.6299787005],
    ];
    let cone_responses = rgb_to_cones.map(|row| dot_product(row, rgb).cbrt());

    let cones_to_oklab = [
        [0.2104542553, 0.7936177850, -0.0040720468],
        [1.9779984951, -2.4285922050, 0.4505937099],
        [0.0259040371, 0.7827717662, -0.8086757660],
    ];
    cones_to_oklab.map(|row| dot_product(row, cone_responses))
}

fn dot_product(row: [f64; 3], column: [f64; 3]) -> f64 {
    (0..3).map(|index| row[index] * column[index]).sum()
}

/// Matrices that simulate normal vision and the lack of each kind of cone cell (Machado, Oliveira and Fernandes 2009,
/// severity 1).
const VISION_MATRICES: [(&str, [[f64; 3]; 3]); 4] = [
    ("with all cones", [[1.0, 0.0, 0.0], [0.0, 1.0, 0.0], [0.0, 0.0, 1.0]]),
    ("protanopia", [[0.152286, 1.052583, -0.204868], [0.114503, 0.786281, 0.099216], [-0.003882, -0.048116, 1.051998]]),
    (
        "deuteranopia",
        [[0.367322, 0.860646, -0.227968], [0.280085, 0.672501, 0.047413], [-0.011820, 0.042940, 0.968881]],
    ),
    ("tritanopia", [[1.255528, -0.076749, -0.178779], [-0.078411, 0.930809, 0.147602], [0.004733, 0.691367, 0.303900]]),
];
