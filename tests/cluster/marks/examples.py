"""The values in requests."""

import base64
import re
from datetime import UTC, datetime

from connections import PASSWORD, STUB
from outside import OLD_CONTENTS, as2_partner
from rules import OTHER, OWN
from units import READ, SIGN, contents_of, route, settings_of, sha256, ssh_key

NEW = b"new contents\n"
ABSENT_NODE = 9
NEEDS_FAILURE = re.compile(r"events.*/(cancel|discard|retry)$|/retry$|/resubmi|/bulk")
NEEDS_SESSION = re.compile(r"/connections|accounts/.*/sessions")
NEEDS_SITE_IMPORT = (
    "GET files/imports/{name}/source",
    "POST files/imports/{name}/operations/copy",
    "POST files/imports/{name}/operations/recall",
)
# The fields of the console's forms that have no example. A form ignores those that it does not know.
USUAL_FIELDS = {
    **dict.fromkeys(["name", "alias", "owner", "common_name", "zone", "reason", "code", "key", "group"], "spare"),
    **dict.fromkeys(["password", "again"], PASSWORD),
    **dict.fromkeys(["node", "to"], ABSENT_NODE),
    **dict.fromkeys(["id", "version", "days", "hours", "number", "position"], 1),
    **dict.fromkeys(["description", "names", "text", "next", "passphrase", "certificate"], ""),
    "role": "auditor",
    "algorithm": "ecdsa-p256",
    "fingerprint": "0" * 64,
    "hides": "true",
    "host": STUB,
}
UPLOADS = re.compile(r"/(import|reply|as2|client-certificates)$")


def values_for(units, operation, target, serial):
    """Values by the name of a field, or by the preceding segment of a path. `serial` makes each change a new one."""
    unit = OTHER if target == OTHER else OWN
    account = f"{unit}-account"
    path = "share/shared" if target == "share" else f"kept/{unit}-file"
    # A twin in an account with a shared folder can only be released alone.
    held = units.held_event(unit, "hold" if operation.path.endswith("events/operations/release") else "guard")
    event = units.failed[unit] if NEEDS_FAILURE.search(operation.path) else held
    return {
        **dict.fromkeys(["account", "accounts/", "imports/", "migration/", "lanes/", "lane"], account),
        **dict.fromkeys(["integrations/", "sites/"], f"{unit}-site"),
        **dict.fromkeys(["transfers/", "files/"], event["transfer"]),
        **dict.fromkeys(["links/", "grants/"], units.row("links", unit)["id"]),
        **dict.fromkeys(["options/", "parameters/"], "Links.maxLifetime"),
        **dict.fromkeys(["id", "node", "position", "version", "bytes", "files", "missing"], 1),
        **dict.fromkeys(["host", "mesh_address"], STUB),
        **dict.fromkeys(["admin_url", "transfer_url", "directory_url"], f"https://{STUB}"),
        "unit": unit,
        "time": datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:00Z"),
        # The log's clock lags behind this one, and a recent time would end the permission of an approved backup.
        "taken_at": "2020-01-01T00:00:00Z",
        "written_at": "2019-01-01T00:00:00Z",
        "uploads/": units.upload_id(unit) if "/uploads" in operation.path else None,
        "sessions/": units.session_id(unit) if NEEDS_SESSION.search(operation.path) else 1,
        "routeVersions/": units.first_route_version(unit) if "routeVersions/" in operation.path else None,
        "as2_certificate": units.as2_certificate,
        "as2_transfer": units.as2_transfers[unit],
        "serial": serial,
        "ssh-keys/": units.key_id(unit) if re.search(r"keys/(\{id|remove)", operation.path) else None,
        "path": path,
        "new_path": f"{path.split('/')[0]}/new-{serial}",
        "stored_sha256": sha256(contents_of(OWN if target == OWN else OTHER)),
        "sha256": sha256(NEW),
        "size_bytes": len(NEW),
        "groups/": f"{unit}-group",
        "logins/": f"{unit}-login",
        "expectations/": f"{unit}-expectation",
        f"{account}/": f"{unit}-schedule",
        "events/": event["id"],
        "approvals/": units.requests.get(unit, 1),
        "ids": [event["id"]],
        "archive/": units.row("archive", unit)["id"],
        "quarantine/": units.row("quarantine", unit)["id"],
        "activity/": units.downloads[unit],
        "servers/": ABSENT_NODE,
        "sharedRoutes/": "file.received.guard",
        "problems/": "forbidden",
        "services/": "scanner",
        "public_keys": ssh_key(b"added"),
        "password": PASSWORD,
        "answer": "do-it-again",
        "role": "auditor",
        "names": ["files.bank.example"],
        "next_number": serial,
    }


def file_examples(values):
    account = values["account"]
    path = values["path"]
    link = {"account": account, "to": "guest@bank.example"}
    imported = {"files": {"imported": sha256(NEW)}, "folders": ["made"]}
    quarantined = contents_of(values["unit"]) * 2
    content = {"id": values["quarantine/"], "nodes": [1], "sha256": sha256(quarantined), "size_bytes": len(quarantined)}
    editor = f"routes/edit?account={account}&name="
    return {
        "PUT files/contents": {"?": {"replace": "true"}, "bytes": NEW},
        "POST files/folders": {"path": values["new_path"]},
        "POST files/operations/move": {"from": path, "to": path.split("/")[0] + "/moved", "replace": True},
        "POST files/imports": {"accounts": [account], "folder": "old", "lists": {account: imported}},
        "PUT files/imports/{name}/contents": {
            "?": {"path": "share/imported" if "share" in path else "imported"},
            "bytes": NEW,
        },
        "POST files/imports/{name}/operations/change": {"folders": [{"path": "made"}]},
        "POST files/imports/{name}/operations/recall": {"paths": [path]},
        "POST files/imports/{name}/operations/copy": {
            "files": [{"from": f"{OWN}-file", "path": "share/copied" if "share" in path else "copied"}]
        },
        "POST /console/accounts/{name}/uploads/cancel": {"id": values["uploads/"]},
        "POST /console/accounts/{name}/sessions/end": {"id": values["sessions/"]},
        "POST /console/connections/end": {"name": account, "id": values["sessions/"]},
        "GET connections": [{}, {"?": {"account": account}}, {"?": {"node": 1}}],
        "POST links": [{**link, "files": [path]}, {**link, "request_into": path.split("/")[0]}],
        "POST links/operations/renew": {"all": True},
        "POST cluster/backup/contents": {"contents": [content]},
        "POST routes/{account}/operations/dry-run": {"event": values["events/"]},
        "POST routes/{account}/operations/test": [
            {"path": path, "steps": [READ]},
            {"path": "order", "sample_base64": base64.b64encode(NEW).decode(), "steps": [SIGN, READ]},
        ],
        "POST /console/files/{id}/resubmit": {},
        "GET reports/reconciliation/deliveries": {"?": {"destination": f"{OWN}-site"}},
        "GET guards/series": {"?": {"memory": "all"}},
        "POST /console/accounts/{name}/files/get": {"path": path},
        "POST /console/accounts/{name}/files/put": {"path": path, "replace": "on", "file": NEW},
        "POST /console/accounts/{name}/files/move": {"from": path, "to": values["new_path"]},
        "POST /console/accounts/{name}/files/make-folder": {"path": values["new_path"]},
        "POST /console/accounts/{name}/files/delete": {"path": path, "sha256": values["stored_sha256"]},
        "POST /console/links/new": {**link, "files": path},
        "POST /console/switch-on": {"need": "Operators", "operators": "desk@example.org"},
        "POST /console/quarantine": {"file": values["quarantine/"], "releases": "false"},
        "POST /console/queue/events/{id}": {"deed": "reject", "attempt": 1, "comment": "twin"},
        "POST /console/queue/bulk": {"deed": "retry", "account": account, "state": "dead"},
        "GET /console/queue/bulk": {"?": {"deed": "retry", "state": "dead"}},
        "GET logs/audit": {"?": {"subject": "-file", "limit": 5}},
        "GET /console/audit": {"?": {"operation": "file.get"}},
        "GET /console/search": {"?": {"q": "unit"}},
        "GET /console/routes/edit": [{"?": {"account": account, "name": "read"}}, {"?": {"name": "guard"}}],
        "POST /console/routes/edit": [
            {"form": editor + "read", "do": "test", "subject": path},
            {"form": editor + "sign", "do": "test", "file": NEW},
            {"form": editor + "spare", "do": "remove"},
        ],
    }


def setting_examples(values):
    account = values["account"]
    unit = values["unit"]
    notes = {"notes": f"note {values['serial']}"}
    steps = route("spare", {"type": "log", "message": notes["notes"]})
    spare = {"?": {"kind": "file.received.spare"}}
    of_account = {"?": {"account": account}}
    shared = {"/": {"sharedRoutes/": "file.received.more"}}
    site = settings_of(unit)[f"integrations/{unit}-site"] | {"urls": [f"ftps://{STUB}/{values['serial']}"]}
    expectation = f"expectations/edit?account={account}&name={unit}-expectation"
    return {
        "PUT accounts/{name}": notes,
        "PATCH accounts/{name}": notes,
        "PUT accounts/{name}/logins/{login}": notes,
        "PUT groups/{name}": notes,
        "POST accounts/operations/import": {"accounts": [{"name": account, "settings": notes}]},
        "POST accounts/{name}/operations/invite": {"to": "guest@bank.example"},
        "POST accounts/{name}/operations/setUp": {
            "/": {"accounts/": f"{unit}-new"},
            "set_up": {"account": {"groups": [f"{unit}-group"], "is_keys_only": True}},
        },
        "POST configurations/file/operations/apply": {
            "text": f'version = 1\n[groups.{unit}-applied]\nnotes = "{notes["notes"]}"\n'
        },
        "PUT routes/{account}": spare | steps,
        "PATCH routes/{account}": spare | steps,
        "DELETE routes/{account}": spare,
        "GET routes/{account}": spare,
        "POST routeVersions/{version}/operations/restore": {"?": spare["?"] | of_account["?"]},
        "GET routeVersions": {"?": {"kind": "file.received.guard"}},
        "GET /console/routes/versions": {"?": {"kind": "file.received.guard"}},
        "PUT sharedRoutes/{kind}": {**shared, **route("more", {"type": "checksum"}), "accounts": [account]},
        "DELETE sharedRoutes/{kind}": shared,
        "PUT expectations/{name}": {**of_account, "by": "13:00", "min_bytes": values["serial"]},
        "DELETE expectations/{name}": of_account,
        "GET expectations/{name}": of_account,
        "GET /console/links/new": of_account,
        "GET /console/expectations/edit": {"?": {"account": account, "name": f"{unit}-expectation"}},
        "PUT integrations/{name}": site,
        "PATCH integrations/{name}": {"urls": site["urls"]},
        "PATCH lanes/{name}": {"weight": 2},
        "POST counters/operations/set": {"pattern": "{counter}"},
        "POST guards/series/operations/set": {"memory": "all", "series": "spare", "creates": True, "next_number": 5},
        "POST logs/erasures": {"until": "2020-01-01T00:00:00Z"},
        "POST /console/accounts": {"form": "accounts", "name": "added", "keys_only": "on"},
        "POST /console/accounts/{name}": {"form": f"accounts/{account}/limits", "quota_files": 9000 + values["serial"]},
        "POST /console/accounts/{name}/keys": {"public_keys": values["public_keys"], "label": "", "networks": ""},
        "POST /console/accounts/{name}/logins/{login}/keys": {
            "public_keys": values["public_keys"],
            "label": "",
            "networks": "",
        },
        "POST /console/accounts/{name}/logins/{login}": {"form": f"accounts/{account}/logins/{unit}-login", **notes},
        "POST /console/accounts/{name}/set-up": {"form": f"accounts/{account}/set-up", "do": "review"},
        "POST /console/accounts/{name}/retention": {
            "folder": "idle",
            "count": 9,
            "unit": "days",
            "deletes": 0,
            "version": 0,
        },
        "DELETE accounts/{name}": {"/": {"accounts/": f"{unit}-new"}},
        "DELETE groups/{name}": {"/": {"groups/": f"{unit}-applied"}},
        "POST /console/accounts/{name}/remove": {"/": {"accounts/": "added"}},
        "POST /console/groups/{name}/remove": {"/": {"groups/": f"{unit}-added"}},
        "POST /console/new-partner": {
            "form": f"new-partner?like={account}",
            "name": "copy",
            "contact": "guest@bank.example",
            "do": "review",
        },
        "POST /console/accounts/{name}/keys/remove": {"id": values["ssh-keys/"]},
        "POST /console/groups/{name}/members": {"accounts": f"{unit}-new"},
        "POST /console/groups": {"name": f"{unit}-added", **notes},
        "POST /console/groups/{name}": {"form": f"groups/{unit}-group", **notes},
        "POST /console/expectations": {"form": expectation, "do": "set"},
        "POST /console/expectations/remove": {"form": expectation},
        "POST /console/sites": {"form": f"sites/{unit}-site"},
        "POST /console/integrations/{name}/pause": {"reason": "spare"},
        "POST /console/schedules": {"account": account, "name": f"{unit}-schedule"},
        "POST /console/queue/lane": {"lane": account, "weight": 3},
    }


def outside_examples(values):
    certificate = values["as2_certificate"]
    transfer = values["as2_transfer"]
    new = f"as2-{values['serial']}"
    partner = {"/": dict.fromkeys(["integrations/", "name"], f"{values['unit']}-partner")}
    receipt = {
        "/": {"transfers/": transfer["id"], "files/": transfer["id"], "name": transfer["as2_messages"][0]["name"]}
    }
    return {
        "GET integrations/{name}/as2Sheet": partner,
        "GET /console/as2/sheets/{name}": partner,
        "GET /console/as2/sheets/{name}/text": partner,
        "GET logs/transfers/{id}/as2Receipts/{name}": receipt,
        "GET /console/files/{id}/as2/{name}": receipt,
        "GET /console/as2/certificates/{name}/{fingerprint}": {
            "/": {"name": "identity", "fingerprint": certificate["fingerprint"]}
        },
        "POST integrations/{name}/operations/addAs2Partner": {
            "/": {"integrations/": f"{values['unit']}-{new}"},
            **as2_partner(new, values["account"], certificate["pem"]),
        },
    }


def site_import():
    account = f"{OWN}-account"
    lists = {account: {"files": {"copied": sha256(OLD_CONTENTS)}}}
    return {"accounts": [account], "site": "old-server", "folder": "old", "lists": lists}


def cluster_examples(values):
    """Changes that would end the walk aim at a spare object, or at a node that does not exist."""
    passwords = {"password": PASSWORD, "again": PASSWORD}
    new = f"new-{values['serial']}"
    return {
        "PUT four-eyes": {"enabled": values["four_eyes"]},
        "PUT administrators/{name}": {"role": "operator"},
        "PATCH administrators/{name}": {"role": "auditor"},
        "PUT configurations/options/{name}": {"value": "2592001"},
        "PATCH configurations/options": {"changes": [{"name": "Links.maxLifetime", "value": "2592002"}]},
        "POST sessions": {"name": "owner"},
        "POST certificates": {"alias": new},
        "POST certificates/requests": {"alias": "requested"},
        "POST certificates/{node}/{alias}/export": {"format": "pem", "password": PASSWORD},
        "POST certificateAuthorities": {"node": ABSENT_NODE},
        "POST certificateAuthorities/renew": {"node": ABSENT_NODE},
        "POST transactionManager/operations/stop": {"node": ABSENT_NODE},
        "POST cluster/secret/rootKey": {"action": "remove"},
        "DELETE certificates/requests/{node}/{alias}": {"/": {"alias": "requested"}},
        "GET /console/certificates/requests/{node}/{alias}": {"/": {"alias": "requested"}},
        "POST /console/certificates/generate": USUAL_FIELDS | {"alias": new, "node": 1},
        "POST /console/certificates/requests": USUAL_FIELDS | {"node": 1},
        "POST /console/certificates/requests/drop": USUAL_FIELDS | {"node": 1},
        "POST /console/administrators": USUAL_FIELDS | {"name": new},
        "POST /console/administrators/{name}/role": {"form": "administrators/spare"},
        "POST /console/administrators/{name}/password": {"form": "administrators/spare", **passwords},
        "POST /console/administrators/{name}/{deed}": {"/": {"deed": "unlock"}},
        "POST /console/api-tokens": USUAL_FIELDS | {"name": "by-form", "key": new},
        "POST /console/api-tokens/revoke": {"name": "by-form"},
        "POST /console/cluster/nodes/{node}/{deed}": {"/": {"deed": "stay"}},
        "GET /console/settings/{group}": [{"/": {"settings/": group}} for group in ("mail", "logins")],
        "POST /console/settings/{group}": {
            "/": {"settings/": "delivery"},
            "form": "settings/delivery",
            "EventQueue.poisonLimit": "4",
        },
        "POST /console/settings/company/logo": {"form": "settings/company", "file": b"<svg/>"},
        "POST /console/parameters/{name}": {"form": "parameters/Links.maxLifetime", "value": "2592003"},
        "POST /console/services/{kind}": {"form": "integrations/scanner"},
        "POST /console/parameters/file": {"text": "", "file": NEW},
        "POST cluster/join": {"role": "full"},
        "GET /console/keys/{name}": {"/": {"name": "signer"}},
        "GET /console/keys/{name}/public": {"/": {"name": "signer"}},
        "GET integrations/{name}": [
            {},
            *({"/": {"integrations/": name}} for name in ("signer", "identity", "company")),
        ],
        "POST /console/certificates/{node}/{alias}/export": {"format": "pem", **passwords},
        "POST /console/new-key/generate": {"name": new, "user_id": "Bank <files@bank.example>"},
        "POST /console/approvals": {"form": "approvals"},
        "POST /console/approvals/{id}": {"verdict": "approve", "reason": ""},
        "POST /console/control/manager": {"is_stopped": "false"},
    }


def examples_for(operation, values):
    """An example has the fields of the body, and these special entries.

    `?` is the query, `/` has values for the path, `bytes` is a raw body, and `form` is the page that supplies the other fields.
    """
    usual = [{}]
    if operation.method == "POST" and operation.is_page():
        usual = [USUAL_FIELDS | ({"file": NEW} if UPLOADS.search(operation.path) else {})]
    if operation.method == "GET" and operation.has_account_filter and values["unit"] == OTHER:
        usual.append({"?": {"account": values["account"]}})
    examples = file_examples(values) | setting_examples(values) | outside_examples(values) | cluster_examples(values)
    found = examples.get(str(operation), usual)
    return found if isinstance(found, list) else [found]


# The approval and the audit row of these operations are those of their beginning.
BEGINNINGS = {
    "POST cluster/backup/contents": "POST cluster/backup",
    "POST cluster/backup/state": "POST cluster/backup",
    "PUT files/imports/{name}/contents": "POST files/imports",
    **dict.fromkeys(NEEDS_SITE_IMPORT, "POST files/imports"),
}
# These operations also answer with success if they refuse every item, or find none.
REQUIRED_EFFECTS = {
    "GET connections": "sees names",
    "GET /console/connections": "sees names",
    "POST events/operations/release": "ends a hold",
    "POST events/operations/reject": "ends a hold",
    "POST files/imports/{name}/operations/copy": "writes contents",
}
# No list shows these effects, so success counts as the effect.
UNLISTED_EFFECTS = {
    "POST /console/connections/end": "reaches an object",
    "POST files/folders": "writes contents",
    "POST /console/accounts/{name}/files/make-folder": "writes contents",
}
