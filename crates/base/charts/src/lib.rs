//! The geometry of SVG charts. The console and the load report put their own markup and labels around it.
//!
//! | file | subject |
//! |---|---|
//! | `scale` | mapping values to pixels, and round values for the axes |
//! | `path` | lines, dots, bands and bars as the data of a `path` element |

pub mod path;
pub mod scale;
