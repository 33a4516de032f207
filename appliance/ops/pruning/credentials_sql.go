package pruning

import (
	"signalbox/appliance/kit/date"
	"signalbox/store"
)

// In each statement ?1 is the date so far and ?2 the confirmed one. A valid API key keeps the expiry that its owner was shown.
var sqlBackdateCredentials = []string{
	`UPDATE api_keys SET expires_at = ?2 WHERE expires_at > ?2 AND expires_at <= ?1`,
	`UPDATE sign_in_sessions SET expires_at = expires_at - ?1 + ?2, last_seen_at = last_seen_at - ?1 + ?2,
		created_at = created_at - ?1 + ?2, confirmed_at = confirmed_at - ?1 + ?2`,
	`UPDATE sign_in_links SET expires_at = expires_at - ?1 + ?2`,
	`UPDATE daemon_invitations SET expires_at = expires_at - ?1 + ?2`,
	`UPDATE bridge_link_codes SET expires_at = expires_at - ?1 + ?2`,
}

// BackdateCredentials prepares for confirming an earlier date, which must not revive a credential or prolong a short-lived one.
func BackdateCredentials(tx *store.Tx, r date.Reading) error {
	for _, statement := range sqlBackdateCredentials {
		if err := tx.Do(statement, r.Now, r.Machine); err != nil {
			return err
		}
	}
	return nil
}
