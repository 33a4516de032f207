-- An update no longer disables a policy. One that was disabled so stays off, because nobody has confirmed its rule.
ALTER TABLE archive_policies DROP COLUMN interrupted_at;

-- No check is left that could end the cases of these conditions.
DELETE FROM notification_cases WHERE condition IN ('policy_interrupted', 'key_reads_private_rooms');
