package litestream

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"signalbox/appliance/config"
	"signalbox/transport/s3"
)

// useStore puts the replica into the off-site store.
func (r *Replica) useStore(o config.Offsite) {
	r.env = append(r.env, "AWS_ACCESS_KEY_ID="+o.AccessKeyID.Reveal(), "AWS_SECRET_ACCESS_KEY="+o.SecretAccessKey.Reveal(),
		"AWS_SESSION_TOKEN=", "AWS_EC2_METADATA_DISABLED=true")
	o.Region = cmp.Or(r.url.Query().Get("region"), o.Region)
	r.setAddress(s3.Address{Endpoint: o.Origin(), Region: cmp.Or(o.Region, "us-east-1")})
	r.store = o
}

func (r *Replica) setAddress(a s3.Address) {
	q := r.url.Query()
	q.Set("endpoint", a.Endpoint)
	q.Set("region", a.Region)
	if a.VirtualHost {
		q.Set("forcePathStyle", "false")
	}
	r.url.RawQuery = q.Encode()
}

// Locate asks the off-site store for the region and the style of address, as backups do: Litestream finds out neither. It must
// succeed before Choose and Replicate, and does nothing for a replica elsewhere.
func (r *Replica) Locate(ctx context.Context) error {
	if !r.store.Enabled() || r.bucket != nil {
		return nil
	}
	o := r.store
	if r.url.Host != o.Bucket && strings.Contains(o.Origin(), "://"+o.Bucket+".") {
		_, backups, err := locate(ctx, o)
		if err != nil {
			return err
		}
		if backups.VirtualHost {
			o.Endpoint = strings.Replace(backups.Endpoint, "://", "://"+r.url.Host+".", 1)
		}
	}
	o.Bucket, o.Prefix = r.url.Host, r.levelDir(1, 0)
	bucket, address, err := locate(ctx, o)
	if err != nil {
		return err
	}
	r.bucket = bucket
	r.setAddress(address)
	return nil
}

func locate(ctx context.Context, o config.Offsite) (*s3.Bucket, s3.Address, error) {
	bucket, err := s3.Open(o)
	if err != nil {
		return nil, s3.Address{}, err
	}
	defer bucket.Close()
	address, err := bucket.Locate(ctx)
	return bucket, address, err
}

// levelDir is how the names of a level's files begin in a bucket.
func (r *Replica) levelDir(generation, level int) string {
	return fmt.Sprintf("%s/%04x/", strings.TrimLeft(r.path(generation), "/"), level)
}

// atLevel0 says which of the transactions have their own file in the replica. In the off-site store that needs no listing.
func (r *Replica) atLevel0(ctx context.Context, generation int, ids []txid) (map[txid]bool, error) {
	has := map[txid]bool{}
	if r.bucket != nil && r.head(ctx, generation, ids, has) == nil { // HEAD fails for objects under a customer's key, for example
		return has, nil
	}
	files, err := r.files(ctx, generation, "0")
	for _, f := range files {
		has[f.Last] = true
	}
	return has, err
}

func (r *Replica) head(ctx context.Context, generation int, ids []txid, has map[txid]bool) (err error) {
	for _, id := range ids {
		has[id], err = r.bucket.Has(ctx, r.levelDir(generation, 0)+id.fileName())
		if err != nil {
			return err
		}
	}
	return nil
}
