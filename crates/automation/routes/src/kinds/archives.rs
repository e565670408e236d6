//! The steps `compress` and `decompress`.

use flotilla_config::Size;
use flotilla_model::RUN_FILES_MAX;
use flotilla_settings::SettingError;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::names::SAME_FOLDER;
use crate::plan::{Planned, Rehearsal};
use crate::steps::{Declaration, StepTarget, refuse_if};
use crate::{InTest, MenuGroup, Naming, NamingError, NextFiles, StepEffects, StepKind};

/// The code pages that `flotilla-archives` decodes.
const CODE_PAGES: [u32; 15] = [437, 737, 850, 852, 857, 862, 866, 874, 932, 936, 949, 950, 1250, 1251, 1252];

/// Compresses each file, or packs all of them into one ZIP archive.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct CompressStep {
    /// Default: zip.
    #[schema(inline)]
    pub format: Option<CompressionFormat>,
    /// Name of the result, with placeholders. Default: the name with an added extension.
    #[schema(format = "name-template")]
    pub name: Option<String>,
    /// Delete the original once the results are stored.
    pub deletes_original: bool,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum CompressionFormat {
    #[default]
    Zip,
    Gzip,
    Zstd,
}

impl CompressStep {
    pub(super) const KIND: StepKind = StepKind {
        effects: StepEffects {
            reads_contents: true,
            next: NextFiles::Results,
            writes_own_contents: true,
            ..StepEffects::NONE
        },
        in_test: InTest::Runs,
        menu: MenuGroup::Pack.entry(1, "Compress"),
        verb: "Compress",
        sentence: " with [format:{}|zip][name:, as {}]",
        usual_settings: &["format"],
        ..StepKind::USUAL
    };
}

impl Declaration for CompressStep {
    fn effects(&self, usual: StepEffects) -> StepEffects {
        usual.deleting_inputs(self.deletes_original)
    }

    fn naming(&self, files: usize) -> Option<Naming<'_>> {
        let format = self.format.unwrap_or_default();
        let usual = match format {
            CompressionFormat::Zip if files > 1 => "{account}-{date}-{time}.zip",
            CompressionFormat::Zip => "{name}.zip",
            CompressionFormat::Gzip => "{name}.gz",
            CompressionFormat::Zstd => "{name}.zst",
        };
        let name = Some(self.name.as_deref().unwrap_or(usual));
        Some(Naming { folder: SAME_FOLDER, name, is_joint: format == CompressionFormat::Zip })
    }

    fn target(&self) -> Option<StepTarget<'_>> {
        Some(StepTarget { name: self.name.as_deref(), ..StepTarget::default() })
    }

    fn dry_run(&self, run: &Rehearsal<'_>) -> Result<Planned, NamingError> {
        Ok(run.on_results("writes {files}"))
    }
}

/// Unpacks ZIP, gzip, bzip2 and zstd.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct DecompressStep {
    /// Supports placeholders. Default: the folder of the archive.
    #[schema(format = "folder-template")]
    pub folder: Option<String>,
    /// Default and maximum: 10000.
    pub max_files: Option<u32>,
    /// Maximum total size of the files in an archive. Default: 10GB.
    pub max_size: Option<Size>,
    /// Maximum ratio of unpacked size to archive size. Default: 1000.
    pub max_ratio: Option<u32>,
    /// The code page for ZIP entry names that are not UTF-8, such as 850 (Western Europe), 866 (Cyrillic) or 932 (Japanese). Default: 437.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub code_page: Option<u32>,
    /// Delete the original once the results are stored.
    pub deletes_original: bool,
}

impl DecompressStep {
    pub(super) const KIND: StepKind = StepKind {
        effects: StepEffects { reads_contents: true, next: NextFiles::Results, ..StepEffects::NONE },
        in_test: InTest::Runs,
        menu: MenuGroup::Unpack.entry(2, "Unzip or unpack"),
        verb: "Unpack",
        sentence: " each archive[folder: into folder {}]",
        ..StepKind::USUAL
    };
}

impl Declaration for DecompressStep {
    fn effects(&self, usual: StepEffects) -> StepEffects {
        StepEffects { has_folder_for_results: self.folder.is_some(), ..usual.deleting_inputs(self.deletes_original) }
    }

    fn check(&self) -> Result<(), SettingError> {
        let is_unknown = self.code_page.is_some_and(|page| !CODE_PAGES.contains(&page));
        refuse_if(is_unknown, "code_page", &format!("the supported code pages are {CODE_PAGES:?}"))?;
        refuse_if(self.max_files > Some(RUN_FILES_MAX as u32), "max_files", "the maximum is 10000")
    }

    fn naming(&self, _: usize) -> Option<Naming<'_>> {
        Some(Naming::new(self.folder.as_deref().unwrap_or(SAME_FOLDER), None))
    }

    fn dry_run(&self, run: &Rehearsal<'_>) -> Result<Planned, NamingError> {
        Ok(run.on_inputs("unpacks {files}; in a real run, the next steps get the contents"))
    }
}
