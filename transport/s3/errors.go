package s3

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"

	"github.com/minio/minio-go/v7"

	"signalbox/transport/neterr"
)

var (
	// ErrNotFound says that the bucket is there and the object is not.
	ErrNotFound = errors.New("the object is missing")
	// ErrQuota says that a write was refused for lack of space.
	ErrQuota = errors.New("the bucket has reached its quota, or the store is full")
	// ErrDenied says that the access key may not do this.
	ErrDenied = errors.New("check the access key and its permissions")
)

// remedies are the error codes that may be repeated. Nothing else of a response is: stores quote the access key.
var remedies = map[string]string{
	"InvalidAccessKeyId":           "check offsite.access_key_id",
	"SignatureDoesNotMatch":        "check offsite.secret_access_key",
	"NoSuchBucket":                 "create the bucket, or correct offsite.bucket",
	"NoSuchKey":                    "check that offsite.endpoint does not name another bucket than offsite.bucket",
	"AuthorizationHeaderMalformed": "check offsite.region",
	"InvalidRegion":                "check offsite.region",
	"PermanentRedirect":            "check offsite.endpoint and offsite.region",
	"RequestTimeTooSkewed":         "set this machine's clock",
	"QuotaExceeded":                "raise the bucket's quota",
	"InvalidObjectState":           "move the objects out of cold storage",
}

// quotaReached is matched against code and message. S3 has no code for a quota, and Garage and Backblaze use AccessDenied.
var quotaReached = regexp.MustCompile(`(?i)^\w*QuotaExceeded|quota (is reached|exceeded)|storage cap exceeded`)

func describe(verb string, err error) error {
	response, responded := errors.AsType[minio.ErrorResponse](err)
	full := response.StatusCode == http.StatusInsufficientStorage || quotaReached.MatchString(response.Code+" "+response.Message)
	missing := response.Code == minio.NoSuchKey || response.Code == minio.NoSuchVersion
	refused := "the S3 store refused to " + verb + " objects"
	switch {
	case errors.Is(err, http.ErrSchemeMismatch):
		return errors.New("the S3 store does not speak TLS on that port: correct the port in offsite.endpoint, or begin it with http://")
	case !responded:
		return errors.New("the S3 store " + neterr.Describe(err))
	case missing && (verb == "read" || verb == "delete"):
		return ErrNotFound
	case full && verb == "write":
		return ErrQuota
	case response.Code == minio.AccessDenied:
		return fmt.Errorf("%s (%s): %w", refused, response.Code, ErrDenied)
	case remedies[response.Code] != "":
		return fmt.Errorf("%s (%s): %s", refused, response.Code, remedies[response.Code])
	case response.StatusCode == http.StatusBadRequest && verb == "list":
		return fmt.Errorf("%s (HTTP status 400): check offsite.endpoint and offsite.region", refused)
	}
	return fmt.Errorf("%s (HTTP status %d)", refused, response.StatusCode)
}
