package s3

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
	"github.com/minio/minio-go/v7"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
)

// openAt connects to a store in the process, whatever host the endpoint names.
func openAt(t *testing.T, endpoint string, virtualHost bool) (*Bucket, *s3mem.Backend) {
	backend := s3mem.New()
	testkit.NoError(t, backend.CreateBucket("backups"))
	server := httptest.NewServer(gofakes3.New(backend, gofakes3.WithHostBucket(virtualHost)).Server())
	t.Cleanup(server.Close)
	b := testkit.Must(Open(config.Offsite{Endpoint: endpoint, Bucket: "backups",
		AccessKeyID: config.NewSecret("id"), SecretAccessKey: config.NewSecret("key")}))
	b.transport.Proxy = nil
	b.transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("tcp", server.Listener.Addr().String())
	}
	return b, backend
}

func TestEndpointThatNamesTheBucket(t *testing.T) {
	for endpoint, want := range map[string]Address{
		"http://backups.s3.test:3900": {"http://s3.test:3900", "us-east-1", true},
		"http://backups.home.test":    {"http://backups.home.test", "us-east-1", false},
		"http://s3.test/backups":      {"http://s3.test", "us-east-1", false},
	} {
		b, backend := openAt(t, endpoint, want.VirtualHost)
		testkit.NoError(t, b.Put(t.Context(), "a/b", []byte("content")))
		_, err := backend.HeadObject("backups", "a/b")
		got := testkit.Must(b.Locate(t.Context()))
		if err != nil || got != want {
			t.Errorf("%s: %+v, %v", endpoint, got, err)
		}
	}
}

func TestTLSTowardsAPlainPort(t *testing.T) {
	b, _ := openAt(t, "s3.test:3900", false)
	_, err := b.List(t.Context(), "")
	if !strings.Contains(fmt.Sprint(err), "offsite.endpoint, or begin it with http://") {
		t.Error(err)
	}
}

func TestQuotaIsToldFromARefusedKey(t *testing.T) {
	for response, want := range map[minio.ErrorResponse]error{
		{StatusCode: 403, Code: "AccessDenied", Message: "Forbidden: Bucket size quota is reached"}: ErrQuota,
		{StatusCode: 403, Code: "AccessDenied", Message: "Cannot upload, storage cap exceeded."}:    ErrQuota,
		{StatusCode: 403, Code: "QuotaExceeded"}:                                                    ErrQuota,
		{StatusCode: 400, Code: "XMinioAdminBucketQuotaExceeded"}:                                   ErrQuota,
		{StatusCode: 507, Code: "XMinioStorageFull"}:                                                ErrQuota,
		{StatusCode: 403, Code: "AccessDenied", Message: "not authorized on arn:aws:s3:::quota"}:    ErrDenied,
	} {
		if err := describe("write", response); !errors.Is(err, want) {
			t.Errorf("%+v: %v", response, err)
		}
	}
}
