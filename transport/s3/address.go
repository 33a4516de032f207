package s3

import (
	"context"
	"net/http"

	"github.com/minio/minio-go/v7"
)

// Address is what another S3 client needs to reach the bucket.
type Address struct {
	Endpoint, Region string
	VirtualHost      bool // the bucket's name goes before the endpoint's host, not into the path
}

// Locate returns the address at which the bucket has just been listed.
func (b *Bucket) Locate(ctx context.Context) (a Address, err error) {
	err = b.call(ctx, "list", func(ctx context.Context, client *calls) (err error) {
		// Some stores name their region only when they refuse a request, so this comes first.
		if _, err := b.probe(ctx, client); err != nil {
			return err
		}
		a.Endpoint = client.EndpointURL().String()
		a.VirtualHost = client == b.byHost
		a.Region, err = client.GetBucketLocation(ctx, b.name)
		return err
	})
	return a, err
}

// client asks the store once how to address the bucket, if the host begins with its name: backups.example.com may be the bucket
// "backups" at example.com, or a store that has such a bucket.
func (b *Bucket) client(ctx context.Context) (*calls, error) {
	chosen := b.chosen.Load()
	if chosen != nil {
		return chosen, nil
	}
	listed, hostErr := b.probe(ctx, b.byHost)
	if hostErr == nil && listed == b.name { // a store's own host responds too, with its list of buckets
		b.chosen.Store(b.byHost)
		return b.byHost, nil
	}
	_, err := b.probe(ctx, b.byPath)
	if err == nil {
		b.chosen.Store(b.byPath)
		return b.byPath, nil
	}
	response := minio.ToErrorResponse(err)
	takenForObject := response.Code == minio.NoSuchKey || response.StatusCode == http.StatusBadRequest
	if takenForObject && hostErr != nil {
		return nil, hostErr
	}
	return nil, err
}

// probe returns the name of the bucket that the store has listed.
func (b *Bucket) probe(ctx context.Context, client *calls) (string, error) {
	var page minio.ListBucketV2Result
	done := make(chan error, 1)
	go func() { // the only call that returns the name takes no context; the transport's timeouts end it
		var err error
		page, err = client.ListObjectsV2(b.name, b.prefix, "", "", "", 1)
		done <- err
	}()
	select {
	case err := <-done:
		return page.Name, err
	case <-ctx.Done():
		return "", ctx.Err()
	}
}
