package access

import (
	"context"
	"strings"
	"time"
	"unicode"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/secret"
	"signalbox/store"
)

// maxCredential bounds what is hashed for a stranger. Ours have 43 and 47 characters.
const maxCredential = 512

// lastUsedEvery is how often the last use of an API key is written down.
const lastUsedEvery = time.Minute

// ParseBearer takes the credential out of an Authorization header (agents A.2).
func ParseBearer(header string) (credential string, ok bool) {
	header = strings.TrimSpace(header)
	i := strings.IndexFunc(header, unicode.IsSpace)
	if i < 0 || !strings.EqualFold(header[:i], "bearer") {
		return "", false
	}
	credential = strings.TrimLeftFunc(header[i:], unicode.IsSpace)
	return credential, credential != "" && len(credential) <= maxCredential
}

// AuthenticateAPIKey finds the principal that an Authorization header proves, under the current secret and then the
// previous ones. Unauthenticated in the cases of KeyPrincipal. The last use is written down at most once
// a minute; failing to write it does not refuse the caller.
func (d *Directory) AuthenticateAPIKey(ctx context.Context, authorizationHeader string) (Principal, error) {
	text, ok := ParseBearer(authorizationHeader)
	if !ok || !strings.HasPrefix(text, secret.APIKeyPrefix) {
		return Principal{}, invalidKey()
	}
	var k APIKey
	var who Principal
	var now time.Time
	found := false
	err := d.st.View(ctx, func(tx store.Reader) error {
		now = tx.Now()
		return d.secrets.Each(func(master secret.Bytes) (bool, error) {
			hash := secret.APIKeyHash(master.Reveal(), text)
			got, stored, err := apiKeyByHash(tx, hash)
			if fault.Is(err, fault.NotFound) {
				return false, nil
			}
			k, found = got, err == nil && secret.Equal(stored, hash)
			if found {
				who, err = k.principal(tx)
			}
			return found, err
		})
	})
	if err != nil {
		return Principal{}, err
	}
	if !found {
		return Principal{}, invalidKey()
	}
	if stale := now.Add(-lastUsedEvery); k.LastUsedAt == nil || !k.LastUsedAt.After(stale) {
		err := d.st.Update(ctx, "touch api key", func(tx *store.Tx) error { return TouchAPIKey(tx, k.ID, stale) })
		if err != nil {
			d.opts.Trouble("touch api key", err)
		}
	}
	return who, nil
}

func invalidKey() error { return fault.New(fault.Unauthenticated, "invalid API key") }
