package account

import (
	"context"
	"encoding/binary"
	"math/rand/v2"

	"signalbox/appliance/kit/secret"
	"signalbox/store"
)

// Keys of the meta table.
const (
	metaInstance = "cookie_instance"
	metaSignedIn = "signed_in"       // there since the first session
	metaEpoch    = "links_epoch"     // mark of the epoch at the last start
	metaSecrets  = "session_secrets" // mark of the master secrets at the last start
)

// start ends what must not outlive a restore or a master secret, and returns the number in the cookie's name.
func (s *Service) start(ctx context.Context) (instance int64, err error) {
	last := map[string]int64{}
	err = s.p.Store.View(ctx, func(tx store.Reader) error {
		for _, key := range []string{metaInstance, metaEpoch, metaSecrets} {
			n, found, err := store.MetaNumber(tx, key)
			if err != nil {
				return err
			}
			if found {
				last[key] = n
			}
		}
		return nil
	})
	instance, named := last[metaInstance]
	epoch, previous := mark([]byte(s.p.Epoch)), markSecrets(s.p.PreviousSecrets...)
	secrets := markSecrets(s.p.Secret) ^ previous
	if err != nil || named && last[metaEpoch] == epoch && last[metaSecrets] == secrets {
		return instance, err
	}
	if !named {
		instance = int64(rand.Uint32())
	}
	return instance, s.p.Store.Update(ctx, "start accounts", func(tx *store.Tx) error {
		if last[metaEpoch] != epoch { // a backup holds links that were used or revoked since
			if err := deleteAllLinks(tx); err != nil {
				return err
			}
		}
		// Keys end with the secret that they were made under, and nothing says which that was. A rotation drops none.
		if was := last[metaSecrets]; was != secrets && was != previous {
			if err := deleteKeySessions(tx); err != nil {
				return err
			}
		}
		for key, n := range map[string]int64{metaInstance: instance, metaEpoch: epoch, metaSecrets: secrets} {
			if err := store.SetMetaNumber(tx, key, n); err != nil {
				return err
			}
		}
		return nil
	})
}

// mark is a number by which a value is recognised, and which does not give it away.
func mark(value []byte) int64 { return int64(binary.BigEndian.Uint64(digest(string(value))) >> 1) }

// markSecrets marks a set of secrets, in any order.
func markSecrets(masters ...secret.Bytes) (n int64) {
	for _, master := range masters {
		n ^= mark(secret.SessionKey(master.Reveal()).Reveal())
	}
	return n
}
