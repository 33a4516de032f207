-- No check is left that could end the cases of this condition.
DELETE FROM notification_cases WHERE condition = 'key_reads_private_rooms';
