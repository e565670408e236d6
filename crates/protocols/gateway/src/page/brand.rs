//! The company's colour, logo and login notice, from the parameters `PartnerPage.*`.
//!
//! The content security policy allows neither inline styles nor `data:` pictures, so the colour and the logo have addresses of their own.

use actix_web::HttpResponse;
use actix_web::http::header::{self, HeaderValue};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flotilla_config::parameters::Parameters;
use flotilla_file_space::{Problem, codes};
use flotilla_languages::Language;
use flotilla_model::State;

use crate::page::assets::{cached, version};

pub(super) const BRAND: &str = "/web/brand/";
/// An SVG that is opened by itself may style itself, and nothing else.
const LOGO_POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'; sandbox";

/// The least contrast of text in WCAG 2, level AA.
const CONTRAST_MIN: f64 = 4.5;
const WHITE: Colour = Colour([255; 3]);
const BLACK: Colour = Colour([0; 3]);
/// The grounds in `page.css` that are closest to the text: the darkest light one, and the lightest dark one.
const LIGHT_GROUND: Colour = Colour([0xfc, 0xe8, 0xe6]);
const DARK_GROUND: Colour = Colour([0x22, 0x2d, 0x38]);

/// The cluster's parameters, without those of single nodes.
pub(super) fn parameters(state: &State) -> Parameters<impl Fn(&str) -> Option<String> + use<'_>> {
    Parameters(move |name: &str| state.parameters.effective(name, None).map(|row| row.value.clone()))
}

/// The addresses of the style sheet and of the logo. Each changes with its contents.
pub(super) fn addresses(state: &State) -> (Option<String>, Option<String>) {
    let parameters = parameters(state);
    let style = parameters.partner_colour().map(|colour| format!("{BRAND}{}.css", colour.trim_start_matches('#')));
    (style, parameters.partner_logo().map(|logo| format!("{BRAND}logo-{}", version(&logo))))
}

pub(super) fn answer(state: &State, path: &str) -> Result<HttpResponse, Problem> {
    let name = path.strip_prefix(BRAND).unwrap_or_default();
    let found = match name.strip_suffix(".css") {
        Some(digits) => Colour::parse(digits).map(|colour| cached("text/css; charset=utf-8", style_sheet(colour))),
        None => {
            parameters(state).partner_logo().filter(|logo| name == format!("logo-{}", version(logo))).and_then(|logo| {
                let (media_type, contents) = logo.strip_prefix("data:")?.split_once(";base64,")?;
                let mut answer = cached(media_type, STANDARD.decode(contents).ok()?);
                answer.headers_mut().insert(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static(LOGO_POLICY));
                Some(answer)
            })
        }
    };
    found.ok_or_else(|| Problem::new(&codes::NOT_FOUND, "there is no such logo or colour"))
}

/// The part of the notice after the language's mark, such as `[de]`, or else its first part.
pub(super) fn login_notice(state: &State, language: Language) -> Option<String> {
    parameters(state).partner_login_notice().map(|notice| part_for(&notice, language).to_owned())
}

fn part_for(notice: &str, language: Language) -> &str {
    let mark = |language: Language| format!("[{}]", language.tag());
    let marked = |language: Language| notice.split_once(&mark(language)).map(|(_, rest)| rest);
    let candidates = marked(language).into_iter().chain([notice]).chain(Language::all().filter_map(marked));
    let mut parts = candidates.map(|rest| {
        let end = Language::all().filter_map(|other| rest.find(&mark(other))).min();
        rest[..end.unwrap_or(rest.len())].trim()
    });
    parts.find(|part| !part.is_empty()).unwrap_or_default()
}

/// The header has the colour itself. Links and buttons get the nearest shade that is readable.
fn style_sheet(brand: Colour) -> String {
    let ink = if brand.contrast(WHITE) >= CONTRAST_MIN { WHITE } else { BLACK };
    let light = brand.readable_on(LIGHT_GROUND, BLACK);
    let dark = brand.readable_on(DARK_GROUND, brand.brightest()).readable_on(DARK_GROUND, WHITE);
    format!(
        ":root {{ --brand: {brand}; --on-brand: {ink}; --accent: {light}; }}\n\
         @media screen and (prefers-color-scheme: dark) {{ :root {{ --accent: {dark}; }} }}\n"
    )
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Colour([u8; 3]);

impl Colour {
    fn parse(digits: &str) -> Option<Self> {
        let [_, red, green, blue] = u32::from_str_radix(digits, 16).ok().filter(|_| digits.len() == 6)?.to_be_bytes();
        Some(Self([red, green, blue]))
    }

    /// As WCAG 2 defines it.
    fn luminance(self) -> f64 {
        let [red, green, blue] = self.0.map(|channel| match f64::from(channel) / 255.0 {
            value if value <= 0.04045 => value / 12.92,
            value => ((value + 0.055) / 1.055).powf(2.4),
        });
        0.2126 * red + 0.7152 * green + 0.0722 * blue
    }

    fn contrast(self, other: Self) -> f64 {
        let ratio = (self.luminance() + 0.05) / (other.luminance() + 0.05);
        ratio.max(1.0 / ratio)
    }

    /// The same hue at full brightness. White alone would turn a dark colour grey.
    fn brightest(self) -> Self {
        let highest = u32::from(self.0.into_iter().max().unwrap_or(0));
        Self(self.0.map(|channel| (u32::from(channel) * 255).checked_div(highest).unwrap_or(255) as u8))
    }

    /// Mixes in as little of `towards` as the contrast with `ground` requires.
    fn readable_on(self, ground: Self, towards: Self) -> Self {
        let mixed =
            |percent: u32| {
                let share = |colour: Self, channel: usize, percent: u32| u32::from(colour.0[channel]) * percent;
                Self([0, 1, 2].map(|channel| {
                    ((share(self, channel, 100 - percent) + share(towards, channel, percent)) / 100) as u8
                }))
            };
        (0..100).map(mixed).find(|colour| colour.contrast(ground) >= CONTRAST_MIN).unwrap_or(towards)
    }
}

impl std::fmt::Display for Colour {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let [red, green, blue] = self.0;
        write!(formatter, "#{red:02x}{green:02x}{blue:02x}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_colour_gets_readable_text_in_light_and_dark() {
        let shades = [0, 0x33, 0x77, 0xbb, 0xff];
        for brand in (0..125).map(|index: usize| Colour([index / 25, index / 5 % 5, index % 5].map(|at| shades[at]))) {
            let sheet = style_sheet(brand);
            let colours: Vec<_> = sheet.split('#').skip(1).map(|rest| Colour::parse(&rest[..6]).unwrap()).collect();
            let [header, ink, light, dark] = colours[..] else { panic!("{sheet}") };
            assert_eq!(header, brand);
            for (text, ground) in [(ink, header), (light, WHITE), (light, LIGHT_GROUND), (dark, DARK_GROUND)] {
                assert!(text.contrast(ground) >= CONTRAST_MIN, "{text} on {ground}");
            }
        }
    }

    #[test]
    fn a_notice_may_have_a_part_for_each_language() {
        let parts = |notice| ["en", "de", "fr"].map(|tag| part_for(notice, Language::find(tag).unwrap()));
        assert_eq!(
            parts("Clients only [1]. [de] Nur für Kunden."),
            ["Clients only [1].", "Nur für Kunden.", "Clients only [1]."]
        );
        assert_eq!(parts("[fr] Oui [de] Ja"), ["Ja", "Ja", "Oui"]);
    }
}
