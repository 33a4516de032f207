// Package s3 reads and writes small objects in an S3-compatible bucket. It uses only the four calls that every store has, and
// only the credentials that it is given.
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
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"signalbox/appliance/config"
	"signalbox/transport/neterr"
)

const (
	// MaxObject bounds the memory that a store can make its reader use.
	MaxObject = 64 << 20
	// callTimeout ends a transfer that has stalled. A few MiB pass in that time on a very slow line.
	callTimeout = 10 * time.Minute
)

// ErrNotFound says that the bucket is there and the object is not.
var ErrNotFound = errors.New("the object is missing")

// Bucket is safe for concurrent use.
type Bucket struct {
	client    *minio.Core
	transport *http.Transport
	name      string
}

// Open makes no request.
func Open(c config.Offsite) (*Bucket, error) {
	u, err := url.Parse(c.Endpoint)
	if err != nil {
		return nil, errors.New("offsite.endpoint: must be a URL")
	}
	b, secure := &Bucket{name: c.Bucket}, u.Scheme != "http"
	if b.transport, err = minio.DefaultTransport(secure); err != nil {
		return nil, err
	}
	b.client, err = minio.NewCore(u.Host, &minio.Options{
		Creds:  credentials.NewStaticV4(c.AccessKeyID.Reveal(), c.SecretAccessKey.Reveal(), ""),
		Secure: secure, Transport: b.transport, Region: c.Region, MaxRetries: 3,
	})
	if err != nil {
		return nil, fmt.Errorf("offsite.endpoint: %w", err)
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
	return call(ctx, "write", func(ctx context.Context) error {
		_, err := b.client.PutObject(ctx, b.name, name, bytes.NewReader(content), int64(len(content)),
			base64.StdEncoding.EncodeToString(weak[:]), hex.EncodeToString(strong[:]),
			minio.PutObjectOptions{DisableContentSha256: true}) // no chunked signature, which some stores lack
		return err
	})
}

// Get returns the object, or the beginning of one that is too large to be from Put.
func (b *Bucket) Get(ctx context.Context, name string) ([]byte, error) {
	var content bytes.Buffer
	err := call(ctx, "read", func(ctx context.Context) error {
		body, info, _, err := b.client.GetObject(ctx, b.name, name, minio.GetObjectOptions{})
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

// List returns all names that begin with prefix.
func (b *Bucket) List(ctx context.Context, prefix string) (names []string, err error) {
	err = call(ctx, "list", func(ctx context.Context) error {
		for object := range b.client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: prefix, Recursive: true}) {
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
	err := call(ctx, "delete", func(ctx context.Context) error {
		return b.client.RemoveObject(ctx, b.name, name, minio.RemoveObjectOptions{})
	})
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	return err
}

// remedies are the error codes that may be repeated. Nothing else of a response is: stores quote the access key.
var remedies = map[string]string{
	"AccessDenied":                 "check the access key and its permissions",
	"InvalidAccessKeyId":           "check offsite.access_key_id",
	"SignatureDoesNotMatch":        "check offsite.secret_access_key",
	"NoSuchBucket":                 "create the bucket, or correct offsite.bucket",
	"AuthorizationHeaderMalformed": "check offsite.region",
	"InvalidRegion":                "check offsite.region",
	"PermanentRedirect":            "check offsite.endpoint and offsite.region",
	"RequestTimeTooSkewed":         "set this machine's clock",
	"QuotaExceeded":                "raise the bucket's quota",
	"InvalidObjectState":           "move the objects out of cold storage",
}

func call(ctx context.Context, verb string, do func(context.Context) error) error {
	limited, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	err := do(limited)
	var response minio.ErrorResponse
	switch {
	case err == nil:
		return nil
	case errors.Is(ctx.Err(), context.Canceled):
		return ctx.Err()
	case !errors.As(err, &response):
		return errors.New("the S3 store " + neterr.Describe(err))
	case response.Code == minio.NoSuchKey:
		return ErrNotFound
	case remedies[response.Code] != "":
		return fmt.Errorf("the S3 store refused to %s objects (%s): %s", verb, response.Code, remedies[response.Code])
	}
	return fmt.Errorf("the S3 store refused to %s objects (HTTP status %d)", verb, response.StatusCode)
}
