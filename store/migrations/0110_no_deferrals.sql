-- The ledger of cases knows what was reported, and sends an effect that outlasts its cause.
DROP TABLE notification_deferrals;
DROP INDEX agents_untold;
ALTER TABLE agents DROP COLUMN offline_told;
