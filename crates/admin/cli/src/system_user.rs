//! Looks up the names of operating-system users.

/// The name of the user who runs this command; with `sudo`, the user who typed it.
pub fn system_user() -> String {
    let by_other = ["SUDO_USER", "DOAS_USER"].into_iter().filter_map(|name| std::env::var(name).ok());
    let mut by_other = by_other.filter(|user| !user.is_empty());
    by_other.next().unwrap_or_else(|| name_of(rustix::process::getuid().as_raw()))
}

/// The name for a user id, or the id itself if the system's user list has no entry for it.
pub(crate) fn name_of(id: u32) -> String {
    let users = std::fs::read_to_string("/etc/passwd").unwrap_or_default();
    name_in(&users, id).unwrap_or_else(|| id.to_string())
}

fn name_in(users: &str, id: u32) -> Option<String> {
    let id = id.to_string();
    let row = users.lines().find(|row| row.split(':').nth(2) == Some(id.as_str()))?;
    row.split(':').next().map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn users_are_found_by_id() {
        let users = "root:x:0:0:root:/root:/bin/bash\nflotilla:x:999:999::/var/lib/flotilla:/usr/sbin/nologin\n";
        assert_eq!((name_in(users, 0).as_deref(), name_in(users, 999).as_deref()), (Some("root"), Some("flotilla")));
        assert_eq!((name_in(users, 99), name_in("", 0)), (None, None));
    }
}
