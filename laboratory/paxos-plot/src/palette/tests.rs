//! Checks that all readers can distinguish the colours, also with each kind of colour blindness.

use super::{DARK, LIGHT};

const PAPERS: [(&[&str; 10], &str); 2] = [(&LIGHT, "#ffffff"), (&DARK, "#14181d")];

/// Lines have a contrast of at least 3 to 1 to the background. Accessibility guidelines require this (WCAG 2.1,
/// 1.4.11).
#[test]
fn lines_stand_out_from_the_paper() {
    for (hues, paper) in PAPERS {
        for hue in hues {
            assert!(contrast(hue, paper) >= 3.0, "{hue} on {paper}");
        }
    }
}

/// The distance between any two hues is at least 0.07 in Oklab, where a difference of 0.02 is just visible. The markers
/// distinguish hues that still look similar.
#[test]
fn no_two_hues_look_alike_with_any_colour_blindness() {
    for (hues, _) in PAPERS {
        for (index, one) in hues.iter().enumerate() {
            for other in &hues[..index] {
                for (kind, cones) in CONES {
                    let [a, b] = [one, other].map(|hue| oklab(seen(linear(hue), cones)));
                    let distance = (0..3).map(|axis| (a[axis] - b[axis]).powi(2)).sum::<f64>().sqrt();
                    assert!(distance >= 0.07, "{one} and {other}, {kind}: {distance:.3}");
                }
            }
        }
    }
}

fn contrast(one: &str, other: &str) -> f64 {
    let (a, b) = (luminance(one) + 0.05, luminance(other) + 0.05);
    a.max(b) / a.min(b)
}

fn luminance(colour: &str) -> f64 {
    times([0.2126, 0.7152, 0.0722], linear(colour))
}

/// Converts a colour to its amounts of red, green and blue light.
fn linear(colour: &str) -> [f64; 3] {
    [1, 3, 5].map(|digit| {
        let part = f64::from(u8::from_str_radix(&colour[digit..digit + 2], 16).unwrap()) / 255.0;
        if part <= 0.04045 { part / 12.92 } else { ((part + 0.055) / 1.055).powf(2.4) }
    })
}

fn seen(light: [f64; 3], cones: [[f64; 3]; 3]) -> [f64; 3] {
    cones.map(|row| times(row, light).clamp(0.0, 1.0))
}

/// Converts light to Oklab, the colour space of Ottosson.
fn oklab(light: [f64; 3]) -> [f64; 3] {
    let cones = [
        [0.4122214708, 0.5363325363, 0.0514459929],
        [0.2119034982, 0.6806995451, 0.1073969566],
        [0.0883024619, 0.2817188376, 0.6299787005],
    ];
    let response = cones.map(|row| times(row, light).cbrt());
    let axes = [
        [0.2104542553, 0.7936177850, -0.0040720468],
        [1.9779984951, -2.4285922050, 0.4505937099],
        [0.0259040371, 0.7827717662, -0.8086757660],
    ];
    axes.map(|row| times(row, response))
}

fn times(row: [f64; 3], column: [f64; 3]) -> f64 {
    (0..3).map(|index| row[index] * column[index]).sum()
}

/// Matrices that simulate how colours look without one kind of cone cells (Machado, Oliveira and Fernandes 2009,
/// severity 1).
const CONES: [(&str, [[f64; 3]; 3]); 4] = [
    ("with all cones", [[1.0, 0.0, 0.0], [0.0, 1.0, 0.0], [0.0, 0.0, 1.0]]),
    ("protanopia", [[0.152286, 1.052583, -0.204868], [0.114503, 0.786281, 0.099216], [-0.003882, -0.048116, 1.051998]]),
    (
        "deuteranopia",
        [[0.367322, 0.860646, -0.227968], [0.280085, 0.672501, 0.047413], [-0.011820, 0.042940, 0.968881]],
    ),
    ("tritanopia", [[1.255528, -0.076749, -0.178779], [-0.078411, 0.930809, 0.147602], [0.004733, 0.691367, 0.303900]]),
];
