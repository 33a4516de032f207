ALTER TABLE people ADD COLUMN suspension TEXT NOT NULL DEFAULT '' CHECK (suspension IN ('', 'not_allowed', 'unconfirmed'));
ALTER TABLE people ADD COLUMN enabled_at INTEGER;
ALTER TABLE people ADD COLUMN unverified_email TEXT;

ALTER TABLE sso_identities ADD COLUMN linked_at INTEGER NOT NULL DEFAULT 0;
ALTER TABLE sso_identities ADD COLUMN confirmed_at INTEGER;
ALTER TABLE sso_identities ADD COLUMN by_domain INTEGER NOT NULL DEFAULT 1 CHECK (by_domain IN (0, 1));
ALTER TABLE sso_identities ADD COLUMN factor_setup_at INTEGER;

-- The audit log may have lost a sign-in, so sign_in.suspend_after counts from the upgrade.
UPDATE sso_identities SET linked_at = unixepoch() * 1000000;

UPDATE sso_identities SET confirmed_at = latest.at
FROM (SELECT unhex(target_id, '-') AS person, metadata ->> 'issuer' AS issuer, max(occurred_at) AS at
      FROM audit_log WHERE action = 'person.login' AND json_valid(metadata) GROUP BY 1, 2) latest
JOIN people p ON p.id = latest.person
WHERE p.person_no = sso_identities.person_no AND latest.issuer = sso_identities.issuer;
