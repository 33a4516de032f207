// Package s3test has S3 servers for tests: one in the process, and real ones.
package s3test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
	"signalbox/transport/s3"
)

const (
	bucket          = "offsite"
	accessKeyID     = "GK7e577e577e577e577e577e57" // Garage prescribes the form of both
	secretAccessKey = "5ec2e75ec2e75ec2e75ec2e75ec2e75ec2e75ec2e75ec2e75ec2e75ec2e75ec2"
)

// Server listens on a loopback port and has one empty bucket.
type Server struct {
	Endpoint, Bucket, AccessKeyID, SecretAccessKey string

	// LimitObjects sets the bucket's quota. Only Mock and Garage have it.
	LimitObjects func(n int)

	t         testing.TB
	direct    *s3.Bucket // is not intercepted
	intercept atomic.Pointer[func(http.ResponseWriter, *http.Request) bool]
}

var credential = regexp.MustCompile(`Credential=([^/]*)/`)

// Mock keeps its objects in memory. It checks the ID of the access key, but no signature.
func Mock(t testing.TB) *Server {
	backend := s3mem.New()
	testkit.NoError(t, backend.CreateBucket(bucket))
	store := gofakes3.New(backend).Server()
	var limit atomic.Int64
	s := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if id := credential.FindStringSubmatch(r.Header.Get("Authorization")); id == nil || id[1] != accessKeyID {
			Refuse(w, r, "InvalidAccessKeyId")
			return
		}
		if r.Method == http.MethodPut && limit.Load() > 0 {
			objects := testkit.Must(backend.ListBucket(bucket, nil, gofakes3.ListBucketPage{}))
			if int64(len(objects.Contents)) >= limit.Load() {
				refuse(w, r, "AccessDenied", "Forbidden: Object quota is reached")
				return
			}
		}
		store.ServeHTTP(w, r)
	}))
	s.LimitObjects = func(n int) { limit.Store(int64(n)) }
	return s
}

// KeepVersions turns the bucket's versioning on.
func (s *Server) KeepVersions() {
	s.t.Helper()
	testkit.NoError(s.t, adminOf(strings.TrimPrefix(s.Endpoint, "http://")).EnableVersioning(s.t.Context(), bucket))
}

// Empty deletes all objects whose name contains part.
func (s *Server) Empty(part string) {
	s.t.Helper()
	for _, name := range s.Names(part) {
		s.Remove(name)
	}
}

// Refuse responds with an error that the client does not retry. Like real stores, it quotes the access key's ID.
func Refuse(w http.ResponseWriter, r *http.Request, code string) {
	refuse(w, r, code, r.Header.Get("Authorization"))
}

func refuse(w http.ResponseWriter, r *http.Request, code, message string) {
	_, _ = io.Copy(io.Discard, r.Body) // else the client may see a reset instead
	w.WriteHeader(http.StatusForbidden)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", code, message)
}

func serve(t testing.TB, store http.Handler) *Server {
	direct := httptest.NewServer(store)
	t.Cleanup(direct.Close)
	s := &Server{Endpoint: direct.URL, Bucket: bucket, AccessKeyID: accessKeyID, SecretAccessKey: secretAccessKey, t: t}
	s.direct = testkit.Must(s3.Open(s.Config()))
	t.Cleanup(s.direct.Close)
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if f := s.intercept.Load(); f == nil || *f == nil || !(*f)(w, r) {
			store.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(front.Close)
	s.Endpoint = front.URL
	return s
}

// Intercept shows f every request first, except those of the methods below. nil ends that.
func (s *Server) Intercept(f func(w http.ResponseWriter, r *http.Request) (handled bool)) {
	s.intercept.Store(&f)
}

// Config is the settings that lead here.
func (s *Server) Config() config.Offsite {
	return config.Offsite{Endpoint: s.Endpoint, Bucket: s.Bucket,
		AccessKeyID: config.NewSecret(s.AccessKeyID), SecretAccessKey: config.NewSecret(s.SecretAccessKey)}
}

// Env is Config as variables.
func (s *Server) Env() []string {
	return []string{"SIGNALBOX_OFFSITE_ENDPOINT=" + s.Endpoint, "SIGNALBOX_OFFSITE_BUCKET=" + s.Bucket,
		"SIGNALBOX_OFFSITE_ACCESS_KEY_ID=" + s.AccessKeyID, "SIGNALBOX_OFFSITE_SECRET_ACCESS_KEY=" + s.SecretAccessKey}
}

// Names lists, sorted, the objects whose name contains part.
func (s *Server) Names(part string) []string {
	s.t.Helper()
	names, err := s.direct.List(s.t.Context(), "")
	testkit.NoError(s.t, err)
	slices.Sort(names)
	return slices.DeleteFunc(names, func(name string) bool { return !strings.Contains(name, part) })
}

// Get reads an object.
func (s *Server) Get(name string) []byte {
	s.t.Helper()
	content, err := s.direct.Get(s.t.Context(), name)
	testkit.NoError(s.t, err)
	return content
}

// Put writes an object.
func (s *Server) Put(name string, content []byte) {
	s.t.Helper()
	testkit.NoError(s.t, s.direct.Put(s.t.Context(), name, content))
}

// Remove deletes an object.
func (s *Server) Remove(name string) {
	s.t.Helper()
	testkit.NoError(s.t, s.direct.Remove(s.t.Context(), name))
}
