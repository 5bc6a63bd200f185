-- The schema of the store. It is idempotent, and several agents may run it at once.
select pg_advisory_xact_lock(hashtext('tanist.dcs'));

-- One row, which every change locks first: changes are serialized and numbered.
create table if not exists dcs_store (
	one     bool   primary key default true check (one),
	id      text   not null default gen_random_uuid()::text, -- the identity of this store
	version bigint not null default 0
);
insert into dcs_store default values on conflict do nothing;

-- A session is alive until its row is deleted. It does not expire before "ends", which is a time
-- on this server's clock.
create table if not exists dcs_session (
	id   uuid        primary key default gen_random_uuid(),
	ttl  interval    not null,
	ends timestamptz not null
);
create table if not exists dcs_key (
	key     text   collate "C" primary key,
	value   bytea  not null,
	version bigint not null, -- of the last write
	created bigint not null, -- of the write that created the key; new after each deletion
	session uuid   references dcs_session
);

-- Deletes the expired sessions and the given one, with their keys.
create or replace function dcs_end(which uuid default null) returns void language plpgsql as $$
declare
	gone text;
begin
	if not exists (select from dcs_session where id = which or ends <= clock_timestamp()) then
		return;
	end if;
	update dcs_store set version = version + 1;
	for gone in
		with over as (delete from dcs_session where id = which or ends <= clock_timestamp() returning id)
		delete from dcs_key k using over where k.session = over.id returning key
	loop
		perform pg_notify('dcs', gone);
	end loop;
end $$;

-- Aborts the request and its transaction unless ok is true.
create or replace function dcs_require(ok bool, code text) returns void language plpgsql as $$
begin
	if ok is not true then
		raise exception 'a condition does not hold' using errcode = code;
	end if;
end $$;
