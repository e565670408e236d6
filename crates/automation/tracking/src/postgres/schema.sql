-- Tables and views of Flotilla's export. This script may be run repeatedly.
-- If the exporter's role does not own the tables, it needs these rights:
--
--   grant select, insert on flotilla_position, flotilla_transfers, flotilla_steps, flotilla_activity,
--       flotilla_audit, flotilla_events, flotilla_gaps, flotilla_refused to ROLE;
--   grant update on flotilla_position, flotilla_transfers to ROLE;

-- The last exported position of the feed, and the position of the last back-fill.
create table if not exists flotilla_position (
    cluster text not null,
    position bigint not null default 0,
    filled_position bigint,
    updated_at timestamptz not null default now(),
    primary key (cluster)
);

-- Each received file, in its latest state. A row with the protocol 'schedule' is a run that failed without a file.
create table if not exists flotilla_transfers (
    cluster text not null,
    id bigint not null,
    position bigint not null,
    account text not null,
    path text not null,
    protocol text not null,
    remote text not null,
    bytes bigint not null,
    sha256 text not null,
    content_id text not null,
    node bigint not null,
    state text not null,
    started_at timestamptz not null,
    stored_at timestamptz not null,
    ended_at timestamptz,
    event bigint,
    failure text,
    primary key (cluster, id)
);

-- Each run of a step.
create table if not exists flotilla_steps (
    cluster text not null,
    transfer bigint not null,
    step bigint not null,
    attempt bigint not null,
    kind text not null,
    node bigint not null,
    worker bigint not null,
    started_at timestamptz not null,
    duration_us bigint not null,
    succeeded boolean not null,
    detail text not null,
    primary key (cluster, transfer, started_at, attempt, step)
);

-- Logins, downloads and other actions of partners, and all refused logins.
create table if not exists flotilla_activity (
    cluster text not null,
    id bigint not null,
    at timestamptz not null,
    account text not null,
    kind text not null,
    protocol text not null,
    remote text not null,
    path text not null,
    target text,
    bytes bigint not null,
    content_id text,
    failure text,
    primary key (cluster, id)
);

-- Changes by administrators.
create table if not exists flotilla_audit (
    cluster text not null,
    id bigint not null,
    at timestamptz not null,
    administrator text not null,
    remote text not null,
    credential text,
    operation text not null,
    subject text not null,
    before text,
    after text,
    hash text not null,
    previous_hash text,
    primary key (cluster, id)
);

-- Each entry of the feed.
create table if not exists flotilla_events (
    cluster text not null,
    position bigint not null,
    at timestamptz not null,
    type text not null,
    subject text not null,
    data jsonb not null,
    primary key (cluster, position)
);

-- Positions that could not be exported. The reason is expired, erased, damaged or overflow.
create table if not exists flotilla_gaps (
    cluster text not null,
    first_position bigint not null,
    last_position bigint not null,
    noticed_at timestamptz not null default now(),
    primary key (cluster, first_position)
);
alter table flotilla_gaps add column if not exists reason text;

-- Rows that the database refused, as JSON.
create table if not exists flotilla_refused (
    cluster text not null,
    table_name text not null,
    digest bytea not null,
    data text not null,
    reason text not null,
    refused_at timestamptz not null default now(),
    primary key (cluster, table_name, digest)
);

create index if not exists flotilla_transfers_by_time on flotilla_transfers (stored_at);
create index if not exists flotilla_transfers_by_account on flotilla_transfers (account, stored_at);
create index if not exists flotilla_transfers_by_content on flotilla_transfers (content_id);
create index if not exists flotilla_activity_by_time on flotilla_activity (at);
create index if not exists flotilla_activity_by_content on flotilla_activity (content_id);
create index if not exists flotilla_events_by_time on flotilla_events (at);
create index if not exists flotilla_events_by_subject on flotilla_events (subject);

-- How many files and bytes did each account send per day (UTC)?
create or replace view flotilla_daily_volume as
select cluster, (stored_at at time zone 'UTC')::date as day, account, protocol,
    count(*) filter (where protocol <> 'schedule') as files, sum(bytes) as bytes,
    count(*) filter (where state like 'Failed%' or state = 'Paused') as failed
from flotilla_transfers group by 1, 2, 3, 4;

-- Which transfers have failed or have an unknown outcome, and why?
create or replace view flotilla_failed_transfers as
select cluster, id, account, path, state, stored_at, ended_at, failure
from flotilla_transfers where state like 'Failed%' or state = 'Paused' or failure = 'lost in a recovery';

-- Which transfers are unfinished, and for how long?
create or replace view flotilla_open_transfers as
select cluster, id, account, path, state, stored_at, now() - stored_at as age, failure
from flotilla_transfers where state in ('In progress', 'Paused', 'Held') and failure is distinct from 'lost in a recovery';

-- Which files does nothing deliver, and why? Their state is usually 'Processed', because no work on them is open.
create or replace view flotilla_undelivered_transfers as
select t.cluster, t.id, t.account, t.path, t.stored_at, e.data->>'undelivered' as undelivered, e.data->>'undelivered_reason' as reason
from flotilla_transfers t
join lateral (
    select n.data from flotilla_events n
    where n.cluster = t.cluster and n.subject = t.id::text and n.type like 'org.flotilla.transfer.%' order by n.position desc limit 1
) e on e.data->>'undelivered' is not null;

-- What happened to a file?
create or replace view flotilla_transfer_history as
select cluster, (data->>'id')::bigint as transfer, position, at, replace(type, 'org.flotilla.transfer.', '') as change,
    data->>'account' as account, data->>'path' as path, data->'step'->>'kind' as step,
    coalesce(data->'step'->>'detail', (data->'sent'->>'site') || ': ' || (data->'sent'->>'path'), data->>'failure') as detail
from flotilla_events where type like 'org.flotilla.transfer.%';

-- Who has downloaded a file completely, and which site was it sent to? Without either, `fetched_at` is null.
-- The kind is then 'unknown' if the database may lack the record of a delivery.
-- Ids of contents are unique across clusters, and a restored cluster records downloads of older files under its own id.
create or replace view flotilla_deliveries as
select t.cluster, t.id as transfer, t.account, t.path, t.stored_at, d.fetched_by, d.fetched_at, d.remote,
    coalesce(d.kind, case
        when not exists (select from flotilla_events e
                where e.cluster = t.cluster and e.subject = t.id::text and e.type like 'org.flotilla.transfer.%')
            or exists (select from flotilla_steps s where s.cluster = t.cluster and s.transfer = t.id and s.kind = 'send' and s.succeeded)
            or exists (select from flotilla_gaps g
                where g.cluster = t.cluster and g.noticed_at >= t.stored_at)
        then 'unknown' end) as kind,
    d.delivered_as
from flotilla_transfers t
left join lateral (
    select a.account as fetched_by, a.at as fetched_at, a.remote, a.kind, a.path as delivered_as
    from flotilla_activity a where a.content_id = t.content_id and a.kind = 'download'
    union all
    select e.data->'sent'->>'site', e.at, null, 'send', e.data->'sent'->>'path'
    from flotilla_events e where e.cluster = t.cluster and e.subject = t.id::text and e.type = 'org.flotilla.transfer.sent'
) d on true
where t.protocol <> 'schedule';

-- How long does processing take per account and day?
create or replace view flotilla_processing_times as
select cluster, (stored_at at time zone 'UTC')::date as day, account, count(*) as files,
    percentile_cont(0.5) within group (order by ended_at - stored_at) as median,
    percentile_cont(0.95) within group (order by ended_at - stored_at) as p95, max(ended_at - stored_at) as longest
from flotilla_transfers where state = 'Processed' and protocol <> 'schedule' group by 1, 2, 3;

-- Which kinds of steps are slow or fail?
create or replace view flotilla_step_statistics as
select cluster, (started_at at time zone 'UTC')::date as day, kind, count(*) as runs,
    count(*) filter (where not succeeded) as failed, round(avg(duration_us)) as mean_us, max(duration_us) as longest_us
from flotilla_steps group by 1, 2, 3;

-- When did each account last log in, upload and download?
create or replace view flotilla_last_seen as
select cluster, account, max(at) filter (where kind = 'login') as login_at,
    max(at) filter (where kind = 'upload') as upload_at, max(at) filter (where kind = 'download') as download_at
from (select cluster, account, kind, at from flotilla_activity where failure is null
    union all select cluster, account, 'upload', stored_at from flotilla_transfers where protocol <> 'schedule') actions
group by 1, 2;

-- Which logins failed, and from where? A row whose failure begins with a count stands for that many attempts.
create or replace view flotilla_failed_logins as
select cluster, (at at time zone 'UTC')::date as day, account, remote, protocol,
    regexp_replace(failure, '^[0-9]+ attempts: ', '') as failure,
    sum(coalesce(substring(failure from '^([0-9]+) attempts: ')::bigint, 1))::bigint as failures, max(at) as last_at,
    string_agg(distinct target, ', ') as credentials
from flotilla_activity where kind = 'login' and failure is not null group by 1, 2, 3, 4, 5, 6;

-- Who changed what? `linked` is true if the row names the hash of the row before it.
create or replace view flotilla_changes as
select cluster, id, at, administrator, remote, operation, subject, before, after,
    previous_hash = lag(hash) over (partition by cluster order by id) as linked
from flotilla_audit;
