//! The memory that this process may use: the lowest limit of its control groups (cgroups(7)), or the machine's memory.

use std::path::Path;

/// Read at each call, since an operator may change a limit while the node runs.
pub(crate) fn memory_limit_bytes() -> Option<u64> {
    lowest_limit(|path| std::fs::read_to_string(path).ok())
}

fn lowest_limit(read: impl Fn(&Path) -> Option<String>) -> Option<u64> {
    let mut limits = Vec::from_iter(read(Path::new("/proc/meminfo")).and_then(|text| machine_bytes(&text)));
    for line in read(Path::new("/proc/self/cgroup")).unwrap_or_default().lines() {
        let Some((controllers, group)) = line.split_once(':').and_then(|(_, rest)| rest.split_once(':')) else {
            continue;
        };
        let (root, files): (_, &[_]) = match controllers {
            // Above `memory.high`, the kernel throttles the process so much that it becomes unusable.
            "" => ("/sys/fs/cgroup", &["memory.max", "memory.high"]),
            _ if controllers.split(',').any(|name| name == "memory") => {
                ("/sys/fs/cgroup/memory", &["memory.limit_in_bytes"])
            }
            _ => continue,
        };
        // The limits of all parents apply. A container sees its own group at the root.
        for group in Path::new(group.trim_start_matches('/')).ancestors() {
            let texts = files.iter().filter_map(|file| read(&Path::new(root).join(group).join(file)));
            limits.extend(texts.filter_map(|text| text.trim().parse::<u64>().ok()));
        }
    }
    limits.into_iter().min()
}

fn machine_bytes(meminfo: &str) -> Option<u64> {
    let value = meminfo.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
    value.trim().strip_suffix("kB")?.trim().parse::<u64>().ok()?.checked_mul(1024)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lowest_limit_applies() {
        let unified = "0::/system.slice/flotilla.service\n";
        let legacy = "5:cpu:/a\n4:memory:/docker/1f\n0::/\n";
        for (groups, file, limit, expected) in [
            (unified, "system.slice/flotilla.service/memory.max", "max\n", 8192),
            (unified, "system.slice/flotilla.service/memory.max", "4096\n", 4096),
            (unified, "system.slice/flotilla.service/memory.high", "2048\n", 2048),
            (unified, "system.slice/memory.max", "4096\n", 4096),
            (unified, "user.slice/memory.max", "4096\n", 8192),
            ("0::/\n", "memory.max", "4096\n", 4096),
            (legacy, "memory/docker/1f/memory.limit_in_bytes", "9223372036854771712\n", 8192),
            (legacy, "memory/memory.limit_in_bytes", "4096\n", 4096),
            ("nonsense", "memory.max", "4096\n", 8192),
        ] {
            let file = format!("/sys/fs/cgroup/{file}");
            let files =
                [("/proc/meminfo", "MemTotal:   8 kB\n"), ("/proc/self/cgroup", groups), (file.as_str(), limit)];
            let read = |path: &Path| Some(files.iter().find(|(name, _)| Path::new(name) == path)?.1.to_owned());
            assert_eq!(lowest_limit(read), Some(expected), "{file}");
        }
        assert_eq!(lowest_limit(|_| None), None);
    }
}
