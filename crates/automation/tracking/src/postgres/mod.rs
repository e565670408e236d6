//! Exactly-once export to PostgreSQL. The position is a row that is locked and advanced in the batch's transaction.

mod rows;
mod session;

use std::sync::Arc;

use flotilla_history::segment::{self, SegmentError};
use flotilla_model::{Record, State, Stream, TransferId};

use self::rows::ExportRows;
pub(crate) use self::session::DatabaseSession;
use crate::batch::{BATCH_MAX_ENTRIES, FeedItem, GapReason};
use crate::settings::ReaderAddress;
use crate::tracker::ReaderAccess;
use crate::{Cause, Feed, Lineage};

/// Tables and views, as SQL that may be run repeatedly.
pub const SCHEMA: &str = include_str!("schema.sql");

const TABLE_COUNT: usize = 8;
const TABLES: &str = "select relname::text,
        has_table_privilege(oid, 'select') and has_table_privilege(oid, 'insert')
        and (has_table_privilege(oid, 'update') or relname not in ('flotilla_position', 'flotilla_transfers'))
    from pg_class where pg_table_is_visible(oid) and relname in ('flotilla_position', 'flotilla_transfers',
        'flotilla_steps', 'flotilla_activity', 'flotilla_audit', 'flotilla_events', 'flotilla_gaps', 'flotilla_refused')";
/// A database from an earlier release lacks this column, and the role may not be allowed to add it.
const GAP_REASON: &str =
    "select from pg_attribute where attrelid = 'flotilla_gaps'::regclass and attname = 'reason' and not attisdropped";
/// The limit keeps the transaction of a back-fill short. Open transfers come before failed ones.
const UNFINISHED: &str = "select id from flotilla_transfers where cluster = $1 and state <> 'Processed'
    order by state like 'Failed%', id desc limit 10000";
/// Queries that find a row if the database needs attention, and the remark of a test. The first one names the newest view.
const REMARKS: [(&str, &str); 3] = [
    (
        "select where to_regclass('flotilla_undelivered_transfers') is null",
        "; its views are from an earlier release: run the SQL that `flotilla tracking schema` prints",
    ),
    ("select from flotilla_refused limit 1", "; it has refused rows: see the table flotilla_refused"),
    ("select from flotilla_gaps limit 1", "; it lacks entries: see the table flotilla_gaps"),
];
/// The views recognise this text. A late file that is restored afterwards replaces its row, and the text with it.
const MARK_LOST: &str = "update flotilla_transfers set failure = 'lost in a recovery'
    where cluster = $1 and id > $2::bigint and id <> all($3::bigint[]) and state in ('In progress', 'Paused', 'Held')";
const POSITION: &str = "select position, filled_position from flotilla_position where cluster = $1";

/// The session is taken out of `kept` while in use. An error or a dropped future closes it, which rolls back the transaction.
pub(crate) async fn advance(
    access: &ReaderAccess,
    address: &ReaderAddress,
    kept: &mut Option<DatabaseSession>,
    feed: &dyn Feed,
) -> Result<u64, Cause> {
    let session = match kept.take().filter(DatabaseSession::is_open) {
        Some(session) => session,
        None => {
            let session = DatabaseSession::connect(access, address).await?;
            create_schema_if_missing(&session).await?;
            session
        }
    };
    let position = export(&session, &access.cluster, feed).await?;
    *kept = Some(session);
    Ok(position.min(feed.last_position()))
}

pub(crate) async fn test(access: &ReaderAccess, address: &ReaderAddress) -> Result<String, Cause> {
    let session = DatabaseSession::connect(access, address).await?;
    let report = if has_schema(&session).await? {
        let (position, _) = read_position(&session, POSITION, &access.cluster).await?;
        let mut report = format!("logged in; the database is at position {position}");
        for (query, remark) in REMARKS {
            if !session.query(query, &[]).await?.is_empty() {
                report.push_str(remark);
            }
        }
        report
    } else {
        "logged in; the first export creates the tables, with the recent records; `flotilla transfer export` has older ones".to_owned()
    };
    session.close().await;
    Ok(report)
}

/// Fails if the role lacks the privileges to use the tables, or to create missing ones.
async fn has_schema(session: &DatabaseSession) -> Result<bool, Cause> {
    let tables = session.query(TABLES, &[]).await?;
    for table in &tables {
        if !table.try_get::<_, bool>(1)? {
            let name: &str = table.try_get(0)?;
            return Err(format!("the role lacks rights on {name}; `flotilla tracking schema` lists the grants").into());
        }
    }
    let complete = tables.len() == TABLE_COUNT;
    if !complete
        && session.query("select where has_schema_privilege(current_schema(), 'create')", &[]).await?.is_empty()
    {
        return Err(
            "tables are missing and the role may not create them; run the SQL that `flotilla tracking schema` prints"
                .into(),
        );
    }
    Ok(complete)
}

async fn create_schema_if_missing(session: &DatabaseSession) -> Result<(), Cause> {
    if has_schema(session).await? {
        return Ok(());
    }
    session.begin().await?;
    // Concurrent `create table if not exists` fails. The key is "flotilla" in ASCII.
    session.run("select pg_advisory_xact_lock(x'666c6f74696c6c61'::bigint)").await?;
    if !has_schema(session).await? {
        session.run(SCHEMA).await?;
    }
    session.run("commit").await
}

/// Returns the position, and the position of the last back-fill.
async fn read_position(session: &DatabaseSession, query: &str, cluster: &str) -> Result<(u64, Option<u64>), Cause> {
    let Some(row) = session.query(query, &[cluster]).await?.pop() else { return Ok((0, None)) };
    let position: i64 = row.try_get(0)?;
    let filled: Option<i64> = row.try_get(1)?;
    Ok((position.try_into()?, filled.map(u64::try_from).transpose()?))
}

/// A restored cluster starts at the original cluster's position, capped at the backup's position. Later positions refer to different
/// entries in the two clusters.
async fn add_position(session: &DatabaseSession, lineage: &Lineage<'_>) -> Result<(), Cause> {
    let inherit = "insert into flotilla_position (cluster, position, filled_position)
        select $1, least(position, $3::bigint), case when filled_position is not null then least(filled_position, $3::bigint) end
        from flotilla_position where cluster = $2 on conflict do nothing";
    for (point, former) in lineage.former().rev() {
        session.query(inherit, &[lineage.own(), former, &point.feed_position.to_string()]).await?;
    }
    let begin = "insert into flotilla_position (cluster) values ($1) on conflict do nothing";
    session.query(begin, &[lineage.own()]).await.map(drop)
}

/// Marks the open transfers of lost periods, which no cluster will finish.
async fn mark_lost(session: &DatabaseSession, lineage: &Lineage<'_>, state: &State) -> Result<(), Cause> {
    for (point, former) in lineage.former() {
        let last = point.last_transfer.0;
        let later = state.transfers.range(TransferId(last + 1)..).map(|(id, _)| *id);
        let restored: Vec<_> = later.take_while(|id| point.has_assigned(*id)).map(|id| id.0.to_string()).collect();
        let restored = format!("{{{}}}", restored.join(","));
        session.query(MARK_LOST, &[former, &last.to_string(), &restored]).await?;
    }
    Ok(())
}

async fn export(session: &DatabaseSession, cluster: &str, feed: &dyn Feed) -> Result<u64, Cause> {
    let last = feed.last_position();
    let is_current = |position: u64, filled: Option<u64>| position > last || (position == last && filled.is_some());
    let (position, filled) = read_position(session, POSITION, cluster).await?;
    if is_current(position, filled) {
        return Ok(position);
    }
    session.begin().await?;
    let lineage = Lineage::new(cluster, feed.state());
    add_position(session, &lineage).await?;
    // This cluster exports for the first time, or a back-fill was requested.
    let is_fresh = filled.is_none();
    let (position, filled) = read_position(session, &format!("{POSITION} for update"), cluster).await?;
    if is_current(position, filled) {
        session.run("rollback").await?;
        return Ok(position);
    }
    if is_fresh {
        mark_lost(session, &lineage, feed.state()).await?;
    }
    let batch = feed.after(position, BATCH_MAX_ENTRIES).await?;
    let mut rows = ExportRows::new(session, &lineage);
    // A full feed drops more entries during a back-fill. The back-fill covers those entries, so they do not trigger another one.
    let needs_filling = |filled: u64| {
        let is_unfilled = |item: &FeedItem| matches!(item, FeedItem::Gap(lost, reason) if *reason != GapReason::Erased && *lost.end() > filled);
        batch.items().iter().any(is_unfilled)
    };
    let filled = match filled {
        Some(filled) if !needs_filling(filled) => filled,
        _ => {
            back_fill(&mut rows, feed.state(), last).await?;
            refresh_unfinished(session, &mut rows, cluster, feed).await?;
            last
        }
    };
    let has_gap = batch.items().iter().any(|item| matches!(item, FeedItem::Gap(..)));
    let names_reasons = has_gap && !session.query(GAP_REASON, &[]).await?.is_empty();
    rows.add_batch(&batch, feed.state(), names_reasons);
    rows.flush().await?;
    let update = "update flotilla_position set position = $2::bigint, filled_position = $3::bigint, updated_at = now()
        where cluster = $1";
    session.query(update, &[cluster, &batch.end().to_string(), &filled.to_string()]).await?;
    session.run("commit").await?;
    Ok(batch.end())
}

/// Transfers are written with the state's position, so that older feed entries do not overwrite them.
async fn back_fill(rows: &mut ExportRows<'_>, state: &State, position: u64) -> Result<(), Cause> {
    for (_, transfer) in state.transfers.iter() {
        rows.fill_transfer(position, transfer);
        rows.flush_at(BATCH_MAX_ENTRIES).await?;
    }
    for (number, activity) in state.tracking.activity().iter() {
        rows.add_activity(*number, activity);
        rows.flush_at(BATCH_MAX_ENTRIES).await?;
    }
    for (_, record) in state.audit.iter() {
        rows.add_audit(record);
        rows.flush_at(BATCH_MAX_ENTRIES).await?;
    }
    rows.flush().await
}

/// Updates the transfers that the database shows as open or failed, and that have left the state. They may have ended during a gap.
async fn refresh_unfinished(
    session: &DatabaseSession,
    rows: &mut ExportRows<'_>,
    cluster: &str,
    feed: &dyn Feed,
) -> Result<(), Cause> {
    let Some(store) = feed.segments() else { return Ok(()) };
    let state = Arc::new(feed.state().clone());
    for stale in session.query(UNFINISHED, &[cluster]).await? {
        let id = u64::try_from(stale.try_get::<_, i64>(0)?)?;
        if state.transfers.contains(&TransferId(id)) {
            continue;
        }
        // The server ends an idle transaction, and hundreds of reads from an object store take longer than its limit.
        session.run("select").await?;
        let store = Arc::clone(&store);
        let state = Arc::clone(&state);
        let found = tokio::task::spawn_blocking(move || segment::find(&*store, &state, Stream::Transfers, id)).await?;
        let records = match found {
            // The doctor reports a damaged segment, and waiting would not bring it back.
            Err(SegmentError::Damaged(_)) => continue,
            other => other?,
        };
        if let Some(Record::Transfer(transfer)) = records.first() {
            rows.fill_transfer(feed.last_position(), transfer);
        }
        rows.flush_at(BATCH_MAX_ENTRIES).await?;
    }
    rows.flush().await
}
