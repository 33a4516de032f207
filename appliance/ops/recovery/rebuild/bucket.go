package rebuild

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"signalbox/appliance/config"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/ops/backup"
	"signalbox/appliance/ops/backup/offsite"
	"signalbox/appliance/ops/recovery/litestream"
)

// otherAccess ends the error about a bucket that cannot be read.
const otherAccess = "If the access key was revoked or the bucket has moved, set SIGNALBOX_OFFSITE_ACCESS_KEY_ID and " +
	"SIGNALBOX_OFFSITE_SECRET_ACCESS_KEY (also _ENDPOINT and _BUCKET), or name a file that has [offsite] with --config. " +
	"--from reads a backup or a copy of the bucket on this machine"

// openSources prepares the search for copies, by the kit's settings and the operator's.
func (r *run) openSources() (err error) {
	r.cfg, err = r.Overrides.Import(r.Kit.Settings)
	if err != nil {
		return fmt.Errorf("the kit's configuration: %w", err)
	}
	for _, key := range slices.Sorted(maps.Keys(r.Overrides.Origins)) {
		r.Say("using %s from %s", key, r.Overrides.Origins[key])
	}
	if len(r.Overrides.Ignored) > 0 {
		r.Say("warning: --config gives only [offsite] and backup.litestream_replica; not taken from it: %s", strings.Join(r.Overrides.Ignored, ", "))
	}
	if r.From != "" && !holdsBackups(r.From) {
		r.bucket, err = offsite.OpenCopy(r.From, r.encryptionKey(r.cfg.Offsite))
		r.fromBucketCopy = r.bucket != nil
		if err != nil || r.fromBucketCopy {
			return err
		}
	}
	return r.openBucket(r.cfg.Offsite)
}

// openReplica returns nil if a copy of the bucket lacks the replica.
func (r *run) openReplica() (*litestream.Replica, error) {
	if !r.fromBucketCopy {
		replica, err := litestream.Open(r.cfg, r.Litestream, r.Env)
		if err == nil {
			replica.ReadOldVersions(filepath.Join(r.work, "replicas"), r.Say)
		}
		return replica, err
	}
	// The copy is laid out by the lost server's settings, whatever the overrides say.
	address, err := url.Parse(r.Kit.Settings["backup.litestream_replica"])
	if err != nil || address.Path == "" {
		return nil, err
	}
	fromPrefix, err := filepath.Rel("/"+r.Kit.Settings["offsite.prefix"], address.Path)
	if err != nil {
		return nil, err
	}
	path := filepath.Join(r.bucket.String(), "..", fromPrefix)
	replica, err := litestream.OpenCopy(path, filepath.Join(r.work, "replicas"), r.Litestream, r.Env)
	if err == nil && replica == nil {
		r.skip("the Litestream replica", "there is no copy of it at "+path)
	}
	return replica, err
}

func holdsBackups(path string) bool {
	_, err := backup.Directory{}.Find(path)
	return err == nil
}

func (r *run) encryptionKey(c config.Offsite) secret.Text {
	return secret.NewText(cmp.Or(c.EncryptionKey.Reveal(), strings.TrimSpace(r.Kit.Data[offsite.KeyFile])))
}

// openBucket leaves none open without an encryption key, as when the operator names the installation's first bucket.
func (r *run) openBucket(c config.Offsite) (err error) {
	r.closeBucket()
	key := r.encryptionKey(c)
	if c.Enabled() && key.Reveal() != "" {
		r.bucket, err = offsite.Open(c, key)
	}
	if r.bucket != nil {
		r.bucket.ReadOldVersions(r.Say)
	}
	return err
}

func (r *run) closeBucket() {
	if r.bucket != nil {
		r.bucket.Close()
		r.bucket = nil
	}
}

// openServersBucket opens the bucket of the recovered settings. Their access key is the lost machine's and may be revoked, so
// the access with which the bucket was searched stays if only that works.
func (r *run) openServersBucket(ctx context.Context, searched config.Offsite) error {
	worked := r.bucket != nil && r.From == ""
	if err := r.openBucket(r.cfg.Offsite); err != nil || !worked || r.bucket == nil || r.cfg.Offsite == searched {
		return err
	}
	_, err := r.bucket.Owner(ctx)
	if err == nil {
		return nil
	}
	r.Say("warning: the copy's [offsite] settings do not work (%v), so the server gets those that were used to read the bucket", err)
	r.cfg.Offsite = searched
	return r.openBucket(searched)
}
