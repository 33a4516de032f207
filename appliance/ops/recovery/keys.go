package recovery

import (
	"crypto/sha256"
	"fmt"

	"signalbox/appliance/ops/backup/offsite"
)

// Keys are digests of what a kit needs to find and open a backup. They are zero if it is not known what a saved kit holds.
type Keys struct {
	Secret  string `json:"secret"`
	Offsite string `json:"offsite,omitempty"` // the bucket and its encryption key; "" without a bucket
}

// keys hashes the master secret into both digests, so that neither can be guessed from the database.
func (k *Kit) keys() Keys {
	digest := func(parts ...string) string {
		return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "recovery kit %q %q", k.Settings["secret.secret"], parts)))
	}
	keys := Keys{Secret: digest()}
	if bucket := k.Settings["offsite.bucket"]; bucket != "" {
		keys.Offsite = digest(bucket, k.Settings["offsite.prefix"], k.Settings["offsite.encryption_key"], k.Data[offsite.KeyFile])
	}
	return keys
}

// lacks names what a kit with these keys is missing for the backups that are made with the current ones.
func (saved Keys) lacks(current Keys) string {
	switch {
	case saved == Keys{}:
		return ""
	case saved.Secret != current.Secret:
		return "the current master secret"
	case current.Offsite != "" && saved.Offsite != current.Offsite:
		return "the current bucket or its encryption key"
	}
	return ""
}
