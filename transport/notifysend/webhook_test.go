package notifysend

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"signalbox/appliance/notify"
)

func webhook(url string) notify.Settings {
	return notify.Settings{"url": url, "secret": "whsec_" + base64.StdEncoding.EncodeToString([]byte("0123456789abcdef"))}
}

// TestWebhook: a receiver that works, fails, asks for patience, redirects and stalls.
func TestWebhook(t *testing.T) {
	t.Parallel()
	var status atomic.Int64
	var seen atomic.Pointer[http.Request]
	var followed atomic.Bool
	release := make(chan struct{})
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if r.URL.Path == "/elsewhere" {
			followed.Store(true)
			return
		}
		h := hmac.New(sha256.New, []byte("0123456789abcdef")) // as docs/reference/notifications.md has receivers do it
		h.Write([]byte(r.Header.Get("webhook-id") + "." + r.Header.Get("webhook-timestamp") + "." + string(body)))
		if r.Header.Get("webhook-signature") != "v1,"+base64.StdEncoding.EncodeToString(h.Sum(nil)) {
			t.Error("the signature is wrong")
		}
		seen.Store(r)
		switch code := int(status.Load()); code {
		case 0:
			<-release
		case 1:
			panic(http.ErrAbortHandler) // closes the connection
		case 302:
			http.Redirect(w, r, "/elsewhere", code)
		default:
			w.Header().Set("Retry-After", "120")
			w.WriteHeader(code)
			fmt.Fprint(w, token)
		}
	}))
	defer srv.Close()
	defer close(release)
	s, set := newSender(t), webhook(srv.URL+"/"+token)
	for _, c := range []struct {
		status    int
		msg       string
		permanent bool
		after     time.Duration
	}{
		{204, "", false, 0},
		{503, "the receiver answered 503 Service Unavailable", false, 2 * time.Minute},
		{404, "the receiver answered 404 Not Found", false, 2 * time.Minute},
		{410, "the receiver answered 410 Gone", true, 2 * time.Minute},
		{302, "the receiver answered 302 Found; redirects are not followed", true, 0},
		{1, "the receiver closed the connection without a response", false, 0},
	} {
		status.Store(int64(c.status))
		err := s.sendWebhook(context.Background(), set, message)
		var e *notify.SendError
		switch {
		case c.msg == "" && err != nil, c.msg != "" && !errors.As(err, &e):
			t.Errorf("%d: %v", c.status, err)
		case e != nil && (e.Msg != c.msg || e.Permanent != c.permanent || e.RetryAfter != c.after):
			t.Errorf("%d: %+v", c.status, e)
		}
	}
	if followed.Load() {
		t.Error("a redirect was followed")
	}
	r := seen.Load()
	if r.Header.Get("webhook-id") != message.ID.String() || r.Header.Get("webhook-timestamp") != "1780315200" ||
		r.Header.Get("User-Agent") != "Signalbox/1.2.3" {
		t.Errorf("headers %v", r.Header)
	}
	status.Store(0)
	ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
	defer cancel()
	if err := s.sendWebhook(ctx, set, message); err == nil || err.Error() != "the receiver did not respond in time" {
		t.Errorf("a receiver that stalls: %v", err)
	}
}

func TestRetryAfter(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		header, date string
		want         time.Duration
	}{
		{"90", "", 90 * time.Second}, {"1.5", "", 1500 * time.Millisecond}, {"99999999999999999999", "", maxRetryAfter},
		{"Mon, 01 Jun 2026 12:05:00 GMT", "", 5 * time.Minute}, {"Monday, 01-Jun-26 12:05:00 GMT", "", 5 * time.Minute},
		{"Mon, 01 Jun 2026 09:02:00 GMT", "Mon, 01 Jun 2026 09:00:00 GMT", 2 * time.Minute}, // a receiver whose clock is off
		{"Mon, 01 Jun 2026 11:00:00 GMT", "", 0}, {"-1", "", 0}, {"NaN", "", 0}, {"soon", "", 0},
	} {
		w := newWorld(t, func(w http.ResponseWriter, _ *call) {
			w.Header().Set("Retry-After", c.header)
			w.Header().Set("Date", c.date)
			w.WriteHeader(http.StatusTooManyRequests)
		})
		if e := failure(t, w.sendWebhook(t.Context(), webhook("http://hooks.test"), message)); e.RetryAfter != c.want {
			t.Errorf("%+v: %+v", c, e)
		}
	}
}

// TestErrorsAreInTheManual: of a receiver that cannot be reached, admins learn what the manual lists and nothing else.
func TestErrorsAreInTheManual(t *testing.T) {
	t.Parallel()
	manual, err := os.ReadFile("../../docs/reference/notifications.md")
	if err != nil {
		t.Fatal(err)
	}
	hidden := errors.New(token)
	for _, cause := range []error{hidden, &net.DNSError{Name: token, IsNotFound: true}, &net.DNSError{Name: token},
		x509.HostnameError{Certificate: &x509.Certificate{}, Host: token}, x509.CertificateInvalidError{Reason: x509.Expired, Detail: token},
		&tls.CertificateVerificationError{Err: hidden}, tls.RecordHeaderError{Msg: token}, os.ErrDeadlineExceeded, io.EOF,
		&net.OpError{Op: "dial", Err: hidden}, &net.OpError{Op: "proxyconnect", Err: hidden}} {
		s := New(Options{Dial: func(context.Context, string, string) (net.Conn, error) { return nil, cause }})
		errs := map[string]error{"the receiver ": s.sendWebhook(t.Context(), webhook("http://hooks.test/"+token), message),
			"the mail server ": s.sendMail(t.Context(), letterTo(":25"), message)}
		for _, m := range mocks {
			set := notify.Settings{"url": m.url}
			errs["the service "+serviceName(set)+" "] = s.sendService(t.Context(), set, message)
		}
		for who, err := range errs {
			e := failure(t, err)
			if words, ok := strings.CutPrefix(e.Msg, who); !ok || e.Permanent || !strings.Contains(string(manual), "`"+words+"`") {
				t.Errorf("%s, %T: %+v", who, cause, e)
			}
		}
	}
}
