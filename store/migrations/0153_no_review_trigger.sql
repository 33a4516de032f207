-- Nothing raises this trigger any more. Foreign keys are off during a migration.
CREATE TEMP TABLE idle AS SELECT rule_no FROM notification_rules WHERE trigger = 'automation_review';
UPDATE notifications SET rule_no = NULL WHERE rule_no IN idle;
DELETE FROM notification_rule_channels WHERE rule_no IN idle;
DELETE FROM notification_rules WHERE rule_no IN idle;
DROP TABLE idle;
