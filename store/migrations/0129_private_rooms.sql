-- Up to 0.5.0, every role's default scopes included rooms:read. A key keeps it only if it was chosen in a list of its own, in a
-- release that said what it means. Unreviewed keys are from before that.
UPDATE api_keys SET scopes = '["agents:write","archive:write","audit:write","auth:write","commands:write","home:write",'
  || '"memberships:write","notifications:write","projects:write","queues:write","rooms:read","rooms:write","schedules:write",'
  || '"tasks:write","users:write","workers:write"]'
WHERE unreviewed AND role <> 'admin' AND instr(scopes, '"admin:*"');

UPDATE api_keys SET scopes = (SELECT json_group_array(scope ORDER BY scope)
  FROM (SELECT DISTINCT iif(value = 'rooms:read', 'public-rooms:read', value) AS scope FROM json_each(api_keys.scopes)))
WHERE unreviewed OR role <> 'admin' AND 8 = (SELECT count(DISTINCT value) FROM json_each(api_keys.scopes) WHERE value IN
  ('home:read', 'projects:read', 'tasks:read', 'workers:read', 'queues:read', 'agents:read', 'commands:read', 'schedules:read'));

ALTER TABLE api_keys DROP COLUMN unreviewed;
DELETE FROM notification_cases WHERE condition = 'key_reads_private_rooms';

-- The type used to be a label only.
UPDATE rooms SET read_visibility = 'private', write_visibility = 'private' WHERE channel_type = 'channel_private';

-- Not every user may read alerts, what a grant shows or a private channel. The settings of a notification channel are encrypted,
-- so one that has not posted yet is known only by the name in its target. A room that this misses gets alerts without details.
UPDATE rooms SET write_visibility = 'private'
WHERE write_visibility = 'public' AND (
  room_no IN (SELECT room_no FROM room_grants UNION SELECT room_no FROM bridge_pairs WHERE is_private)
  OR EXISTS (SELECT 1 FROM room_items i WHERE i.room_no = rooms.room_no AND i.sender_kind = 'platform' AND i.sender_no = 0
    AND i.request_id GLOB 'notification:*')
  OR EXISTS (SELECT 1 FROM notification_channels c WHERE c.kind = 'room'
    AND (c.target = rooms.name OR instr(c.target, rooms.name || ', mentioning ') = 1)));
