package brokerread

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"syscall"

	"signalbox/appliance/agent/broker"
	"signalbox/transport/neterr"
)

func tlsConfig(a broker.Address, ca string) *tls.Config {
	config := &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: a.Insecure || a.AnyName}
	if ca != "" {
		config.RootCAs = x509.NewCertPool()
		config.RootCAs.AppendCertsFromPEM([]byte(ca))
	}
	if a.AnyName && !a.Insecure {
		config.VerifyConnection = func(state tls.ConnectionState) error { return verifyChain(state.PeerCertificates, config.RootCAs) }
	}
	return config
}

// verifyChain is the usual verification without the host name, which crypto/tls cannot leave out by itself.
func verifyChain(chain []*x509.Certificate, roots *x509.CertPool) error {
	options := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
	for _, c := range chain[1:] {
		options.Intermediates.AddCert(c)
	}
	if _, err := chain[0].Verify(options); err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
	}
	return nil
}

// tlsWarning is "" unless the address accepts certificates that anybody can get.
func tlsWarning(a broker.Address, ca string) string {
	switch {
	case a.Insecure:
		return "Any certificate is accepted, because of ssl_cert_reqs in the URL."
	case a.AnyName && ca == "":
		return "Any public certificate is accepted, because of ssl_check_hostname in the URL."
	}
	return ""
}

// describe completes "the broker …". Where TLS may be the cause, it says what to change.
func describe(err error, a broker.Address) string {
	const acceptAny = "; ssl_cert_reqs=none in the URL accepts any certificate"
	text := neterr.Describe(err)
	if known, ok := errors.AsType[refusal](err); ok {
		text = string(known)
	}
	_, otherName := errors.AsType[x509.HostnameError](err)
	_, untrusted := errors.AsType[x509.UnknownAuthorityError](err)
	hungUp := errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, errNotAMQP) || errors.Is(err, errNotRedis)
	switch {
	case otherName:
		return text + ": use that name, or give its CA with --ca-file and add ssl_check_hostname=false to the URL" + acceptAny
	case untrusted:
		return text + ": give its CA with --ca-file" + acceptAny
	case hungUp && !a.TLS && a.Network == "tcp":
		return text + ": if your application uses TLS (broker_use_ssl), " + tlsSpelling(a)
	}
	return text
}

func tlsSpelling(a broker.Address) string {
	if a.Sentinel != nil {
		return "add ssl_cert_reqs=required to the URL"
	}
	return "begin the URL with " + string(a.Kind) + "s://"
}
