package doctor

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/kit/input"
)

// expiresSoon is when to warn. A short-lived certificate is renewed later than that, so for it a sixth of its life counts.
const expiresSoon = 14 * 24 * time.Hour

// ReadChain reads the certificates of a PEM file.
func ReadChain(file string) (chain []*x509.Certificate, err error) {
	data, err := input.ReadPEM(file)
	if err != nil {
		return nil, err
	}
	for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		chain = append(chain, c)
	}
	if len(chain) == 0 {
		return nil, fmt.Errorf("%s holds no certificate in PEM form", file)
	}
	return chain, nil
}

// Certificate judges a chain as an agent does that trusts the roots (nil: the system's) and fetches no intermediate.
func Certificate(chain []*x509.Certificate, host string, roots *x509.CertPool, now time.Time) Result {
	r, _ := judgeChain(chain, host, roots, now)
	return r
}

// OwnCertificate is Certificate on the server's machine, which need not trust an authority that the agents are given.
func OwnCertificate(chain []*x509.Certificate, host string, roots *x509.CertPool, now time.Time) Result {
	r, unknownAuthority := judgeChain(chain, host, roots, now)
	switch {
	case !unknownAuthority:
		return r
	case lacksIntermediate(chain):
		r.Level = Warning // a private root may have signed it directly
		return r
	}
	return daysLeft(chain[0], now)
}

func judgeChain(chain []*x509.Certificate, host string, roots *x509.CertPool, now time.Time) (r Result, unknownAuthority bool) {
	leaf, sent := chain[0], x509.NewCertPool()
	for _, c := range chain[1:] {
		sent.AddCert(c)
	}
	const day = "2 January 2006 15:04 MST"
	switch {
	case now.After(leaf.NotAfter):
		return TLS.Is(Problem, "The certificate expired on %s.", leaf.NotAfter.UTC().Format(day)).Do("Renew it."), false
	case now.Before(leaf.NotBefore):
		return TLS.Is(Problem, "The certificate is not valid before %s.", leaf.NotBefore.UTC().Format(day)).Do("Check this clock, and turn on NTP."), false
	case host != "" && leaf.VerifyHostname(host) != nil:
		return TLS.Is(Problem, "The certificate is for %s, not for %s.", names(leaf), host).
			Do("Use one of its names in the address, or get a certificate with this one in subjectAltName."), false
	}
	_, err := leaf.Verify(x509.VerifyOptions{Roots: roots, Intermediates: sent, CurrentTime: now})
	unknownAuthority = errors.As(err, new(x509.UnknownAuthorityError)) || errors.As(err, new(x509.SystemRootsError))
	switch {
	case err == nil:
		return daysLeft(leaf, now), false
	case !unknownAuthority:
		return TLS.Is(Problem, "The certificate's chain is not valid: %v.", err).Do("Get the current chain from its CA."), false
	case lacksIntermediate(chain):
		return TLS.Is(Problem, "The certificate comes without its intermediate; browsers forgive that, agents do not.").Do("Use fullchain.pem."), true
	}
	issuer := chain[len(chain)-1].Issuer
	r = TLS.Is(Problem, "The certificate is signed by %.100q, which is not trusted here.", issuer.String())
	if strings.HasPrefix(issuer.CommonName, "Signalbox authority ") {
		return r.Do("Run `signalbox tls bundle` on the server, and give the agent what it prints as the file in `SSL_CERT_FILE`."), true
	}
	return r.Do("Give the agent a bundle with that CA in `SSL_CERT_FILE`. If it is an intermediate, serve fullchain.pem."), true
}

// lacksIntermediate reports a certificate that comes alone and says where its issuer can be fetched, as browsers would.
func lacksIntermediate(chain []*x509.Certificate) bool {
	return len(chain) == 1 && len(chain[0].IssuingCertificateURL) > 0 && !bytes.Equal(chain[0].RawIssuer, chain[0].RawSubject)
}

func daysLeft(c *x509.Certificate, now time.Time) Result {
	left := c.NotAfter.Sub(now)
	n, unit := int(left.Hours()), "hours"
	if n >= 48 {
		n, unit = n/24, "days"
	}
	if left < min(expiresSoon, c.NotAfter.Sub(c.NotBefore)/6) {
		return TLS.Is(Warning, "The certificate expires in %d %s.", n, unit).Do("Renew it, and find out why that has not happened by itself.")
	}
	return TLS.Is(OK, "The certificate for %s has %d %s left.", names(c), n, unit)
}

func names(c *x509.Certificate) string {
	const most = 5
	all := slices.Clone(c.DNSNames)
	for _, ip := range c.IPAddresses {
		all = append(all, ip.String())
	}
	switch {
	case len(all) == 0:
		return "no name"
	case len(all) > most:
		all = append(all[:most], "others")
	}
	return strings.Join(all, ", ")
}
