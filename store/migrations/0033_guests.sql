-- Accounts and open invitations keep their permissions: only invitations made from now on give guest accounts.
ALTER TABLE people ADD COLUMN guest INTEGER NOT NULL DEFAULT 0 CHECK (guest IN (0, 1));
ALTER TABLE sign_in_links ADD COLUMN guest INTEGER NOT NULL DEFAULT 0 CHECK (guest IN (0, 1));

-- Mark the accounts that a room's invitation created, so that admins can review them. Such an account and the audit row of the
-- acceptance were written in one transaction, and so have the same time.
ALTER TABLE people ADD COLUMN by_room_invitation INTEGER NOT NULL DEFAULT 0 CHECK (by_room_invitation IN (0, 1));
UPDATE people SET by_room_invitation = 1 WHERE (id, created_at) IN (
  SELECT unhex(user_id, '-'), occurred_at FROM audit_log
  WHERE action = 'invitation.accepted' AND json_extract(metadata, '$.room_id') IS NOT NULL);
