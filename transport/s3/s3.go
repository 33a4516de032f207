// Package s3 reads and writes small objects in an S3-compatible bucket. Backups need only the four calls that every store has.
// It uses only the credentials that it is given.
package s3

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"signalbox/appliance/config"
)

const (
	// MaxObject bounds the memory that a store can make its reader use.
	MaxObject = 64 << 20
	// callTimeout ends a transfer that has stalled. A few MiB pass in that time on a very slow line.
	callTimeout = 10 * time.Minute
)

// Bucket is safe for concurrent use.
type Bucket struct {
	byPath, byHost *calls // byHost is nil unless the host begins with the bucket's name
	chosen         atomic.Pointer[calls]
	transport      *http.Transport
	name, prefix   string
}

// Open makes no request.
func Open(c config.Offsite) (*Bucket, error) {
	u, err := url.Parse(c.Origin())
	if err != nil {
		return nil, errors.New("offsite.endpoint: must be a URL")
	}
	b, secure := &Bucket{name: c.Bucket}, u.Scheme != "http"
	if c.Prefix != "" {
		b.prefix = strings.TrimSuffix(c.Prefix, "/") + "/" // the key may be limited to it
	}
	if b.transport, err = minio.DefaultTransport(secure); err != nil {
		return nil, err
	}
	options := minio.Options{
		Creds:  credentials.NewStaticV4(c.AccessKeyID.Reveal(), c.SecretAccessKey.Reveal(), ""),
		Secure: secure, Transport: b.transport, Region: c.Region, MaxRetries: 3,
	}
	b.byPath, err = newCalls(u.Host, &options)
	if err != nil {
		return nil, fmt.Errorf("offsite.endpoint: %w", err)
	}
	if store, ok := strings.CutPrefix(u.Host, c.Bucket+"."); ok {
		options.BucketLookup = minio.BucketLookupDNS
		b.byHost, _ = newCalls(store, &options) // nil if the rest is no host name
	}
	if b.byHost == nil {
		b.chosen.Store(b.byPath)
	}
	return b, nil
}

// Close drops idle connections.
func (b *Bucket) Close() { b.transport.CloseIdleConnections() }

// Put stores the object whole or not at all; the store compares its checksums.
func (b *Bucket) Put(ctx context.Context, name string, content []byte) error {
	if len(content) > MaxObject {
		return fmt.Errorf("%s is larger than %d MiB", name, MaxObject>>20)
	}
	weak, strong := md5.Sum(content), sha256.Sum256(content)
	return b.call(ctx, "write", func(ctx context.Context, client *calls) error {
		_, err := client.PutObject(ctx, b.name, name, bytes.NewReader(content), int64(len(content)),
			base64.StdEncoding.EncodeToString(weak[:]), hex.EncodeToString(strong[:]),
			minio.PutObjectOptions{DisableContentSha256: true}) // no chunked signature, which some stores lack
		return err
	})
}

// Get returns the object, or the beginning of one that is too large to be from Put.
func (b *Bucket) Get(ctx context.Context, name string) ([]byte, error) {
	return b.GetVersion(ctx, Version{Name: name})
}

// GetVersion is Get for one of Versions.
func (b *Bucket) GetVersion(ctx context.Context, v Version) ([]byte, error) {
	var content bytes.Buffer
	err := b.call(ctx, "read", func(ctx context.Context, client *calls) error {
		body, info, _, err := client.GetObject(ctx, b.name, v.Name, minio.GetObjectOptions{VersionID: v.ID})
		if err != nil {
			return err
		}
		defer body.Close()
		content.Grow(int(min(max(info.Size, 0), MaxObject)) + bytes.MinRead)
		_, err = content.ReadFrom(io.LimitReader(body, MaxObject))
		return err
	})
	return content.Bytes(), err
}

// Has costs a HEAD request, which stores bill at a fraction of a listing.
func (b *Bucket) Has(ctx context.Context, name string) (bool, error) {
	err := b.call(ctx, "read", func(ctx context.Context, client *calls) error {
		_, err := client.StatObject(ctx, b.name, name, minio.StatObjectOptions{})
		return err
	})
	if errors.Is(err, ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

// List returns all names that begin with prefix.
func (b *Bucket) List(ctx context.Context, prefix string) (names []string, err error) {
	err = b.call(ctx, "list", func(ctx context.Context, client *calls) error {
		for object := range client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: prefix, Recursive: true}) {
			if object.Err != nil {
				return object.Err
			}
			names = append(names, object.Key)
		}
		return ctx.Err() // the client ends a cancelled list as if it were complete
	})
	return names, err
}

// Remove succeeds also if there is no such object.
func (b *Bucket) Remove(ctx context.Context, name string) error {
	err := b.call(ctx, "delete", func(ctx context.Context, client *calls) error {
		return client.RemoveObject(ctx, b.name, name, minio.RemoveObjectOptions{})
	})
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	return err
}

func (b *Bucket) call(ctx context.Context, verb string, do func(context.Context, *calls) error) error {
	limited, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	client, err := b.client(limited)
	if err == nil {
		err = do(limited, client)
	} else {
		verb = "list"
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(ctx.Err(), context.Canceled):
		return ctx.Err()
	}
	return describe(verb, err)
}
