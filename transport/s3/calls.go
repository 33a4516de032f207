package s3

import (
	"context"
	"io"
	"iter"
	"net/http"
	"net/url"

	"github.com/minio/minio-go/v7"
)

// calls are the few methods of the library's client that a Bucket uses. If a Bucket held the client itself, reflection could reach
// it, and the linker would keep all its other methods in the binary.
type calls struct {
	EndpointURL       func() *url.URL
	GetBucketLocation func(ctx context.Context, bucket string) (string, error)
	ListObjectsIter   func(ctx context.Context, bucket string, o minio.ListObjectsOptions) iter.Seq[minio.ObjectInfo]
	ListObjectsV2     func(bucket, prefix, after, token, delimiter string, limit int) (minio.ListBucketV2Result, error)
	StatObject        func(ctx context.Context, bucket, name string, o minio.StatObjectOptions) (minio.ObjectInfo, error)
	GetObject         func(ctx context.Context, bucket, name string, o minio.GetObjectOptions) (io.ReadCloser, minio.ObjectInfo, http.Header, error)
	RemoveObject      func(ctx context.Context, bucket, name string, o minio.RemoveObjectOptions) error
	PutObject         func(ctx context.Context, bucket, name string, content io.Reader, size int64, md5, sha256 string,
		o minio.PutObjectOptions) (minio.UploadInfo, error)
}

func newCalls(host string, options *minio.Options) (*calls, error) {
	core, err := minio.NewCore(host, options)
	if err != nil {
		return nil, err
	}
	return &calls{
		EndpointURL:       core.EndpointURL,
		GetBucketLocation: core.GetBucketLocation,
		ListObjectsIter:   core.ListObjectsIter,
		ListObjectsV2:     core.ListObjectsV2,
		StatObject:        core.StatObject,
		GetObject:         core.GetObject,
		RemoveObject:      core.RemoveObject,
		PutObject:         core.PutObject,
	}, nil
}
