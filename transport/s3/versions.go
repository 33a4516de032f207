package s3

import (
	"context"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/minio/minio-go/v7"
)

// Version is a present or former content of an object.
type Version struct {
	Name, ID string
	At       time.Time
	Deleted  time.Time // when the object was deleted; zero if it exists
}

// Versions lists those of the objects whose names begin with prefix, newest first. A store that lacks versioning
// returns none.
func (b *Bucket) Versions(ctx context.Context, prefix string) (all []Version, err error) {
	deleted := map[string]time.Time{}
	err = b.call(ctx, "list old versions of", func(ctx context.Context, client *calls) error {
		for v := range client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: prefix, Recursive: true, WithVersions: true}) {
			switch {
			case minio.ToErrorResponse(v.Err).StatusCode == http.StatusNotImplemented:
				return nil
			case v.Err != nil:
				return v.Err
			case !v.IsDeleteMarker:
				all = append(all, Version{Name: v.Key, ID: v.VersionID, At: v.LastModified})
			case v.IsLatest:
				deleted[v.Key] = v.LastModified
			}
		}
		return ctx.Err()
	})
	if err != nil {
		return nil, err
	}
	for i, v := range all {
		all[i].Deleted = deleted[v.Name]
	}
	slices.SortStableFunc(all, func(a, b Version) int { return b.At.Compare(a.At) })
	return all, nil
}

// Download copies a version of any size, so only ctx limits its time.
func (b *Bucket) Download(ctx context.Context, v Version, to io.Writer) error {
	var body io.ReadCloser
	err := b.call(ctx, "read", func(_ context.Context, client *calls) (err error) {
		body, _, _, err = client.GetObject(ctx, b.name, v.Name, minio.GetObjectOptions{VersionID: v.ID})
		return err
	})
	if err != nil {
		return err
	}
	defer body.Close()
	_, err = io.Copy(to, body)
	return err
}
