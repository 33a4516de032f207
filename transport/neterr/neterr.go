// Package neterr words network errors for hosts that users name. It never quotes the peer or a library: their text may hold a
// secret, or show more of the network than the user may know.
package neterr

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"syscall"
)

// Describe completes a sentence whose subject is the peer. docs/reference/notifications.md lists all that it says.
func Describe(err error) string {
	var dns *net.DNSError
	var cert *tls.CertificateVerificationError
	var name x509.HostnameError
	var invalid x509.CertificateInvalidError
	var record tls.RecordHeaderError
	var timeout net.Error
	var op *net.OpError
	switch {
	case errors.As(err, &op) && op.Op == "proxyconnect":
		return "could not be reached through the proxy"
	case errors.As(err, &dns) && dns.IsNotFound:
		return "has a name that does not exist"
	case errors.As(err, &dns):
		return "has a name that could not be looked up"
	case errors.As(err, &name):
		return "has a certificate for another name"
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return "has a certificate that is not valid today"
	case errors.As(err, &cert):
		return "has a certificate that is not trusted"
	case errors.As(err, &record), errors.Is(err, http.ErrSchemeMismatch):
		return "does not speak TLS there"
	case errors.Is(err, context.DeadlineExceeded), errors.As(err, &timeout) && timeout.Timeout():
		return "did not respond in time"
	case errors.As(err, &op) && op.Op == "dial":
		return "does not accept connections"
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, syscall.ECONNRESET):
		return "closed the connection without a response"
	}
	return "could not be reached"
}
