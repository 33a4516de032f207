package config

import (
	"errors"
	"fmt"
	"net"
	"net/mail"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// TLSInternal is the value of server.tls with which the server signs its own certificate.
const TLSInternal = "internal"

const (
	letsEncrypt = "https://acme-v02.api.letsencrypt.org/directory"
	maxTLSNames = 100
)

// TLS reports whether the main listener serves TLS itself.
func (s *Server) TLS() bool { return s.TLSFiles() || s.OwnAuthority() || len(s.ACMEHosts) > 0 }

// TLSFiles reports whether the operator gives the certificate.
func (s *Server) TLSFiles() bool { return s.TLSCertFile != "" && s.TLSKeyFile != "" }

// OwnAuthority reports whether the server signs its own certificate.
func (s *Server) OwnAuthority() bool { return s.TLSMode == TLSInternal }

// OwnNames are the names and addresses that the own authority certifies, the one to show to people first.
func (s *Server) OwnNames(hostname string) (names []string) {
	wanted := slices.Clone(s.TLSNames)
	if len(wanted) == 0 {
		wanted = Hosts{hostname}
	}
	listen, _, _ := net.SplitHostPort(s.Listen)
	for _, text := range append(wanted, s.public().Hostname(), listen, "localhost", "127.0.0.1", "::1") {
		if name, err := ParseTLSName(text); err == nil && !slices.Contains(names, name) && !slices.Contains(s.ACMEHosts, name) {
			names = append(names, name)
		}
	}
	return names
}

// OwnURL is the address of a listener that is bound to host:port, by a name that the own authority certifies.
func (s *Server) OwnURL(hostname, bound string) string {
	host, port, _ := net.SplitHostPort(bound)
	if _, err := ParseTLSName(host); err != nil { // all addresses
		names := s.OwnNames(hostname)
		host = names[slices.IndexFunc(names, func(name string) bool { return !strings.HasPrefix(name, "*") })]
	}
	return "https://" + net.JoinHostPort(host, port)
}

func bindTLS(s *Server) []binding {
	return []binding{
		key("server.tls", textValue{p: &s.TLSMode, text: "internal, or empty", ok: optional(checkTLSMode)},
			"With internal, the server creates a built-in certificate authority (CA), and issues and renews its certificate.",
			"Set it to serve TLS under names that are not public; `signalbox tls` prints what clients need."),
		key("server.tls_names", hostsValue(&s.TLSNames, maxTLSNames, "host names or addresses; *.example.com covers one level below", ParseTLSName),
			"Names in the certificate that the built-in CA issues, besides loopback and the hosts of listen and public_url. Empty means the machine's name.",
			"List every name that clients use; the first is the one in printed links."),
		key("server.tls_trust_dir", textValue{p: &s.TLSTrustDir, text: "a directory path, or empty", ok: checkPath},
			"Directory in which the built-in CA's ca.pem and bundle.pem are kept readable by all.",
			"Set it when workers share this machine or a volume; they cannot read the data directory."),
		key("server.acme_hosts", hostsValue(&s.ACMEHosts, maxTLSNames, "public host names, without wildcards", parseACMEHost),
			"Names whose certificates are ordered and renewed by ACME. Setting it accepts the terms of that CA.",
			"Set it when port 443 of these names leads to the main listener."),
		key("server.acme_email", textValue{p: &s.ACMEEmail, text: "an e-mail address, or empty", ok: optional(checkEmail)},
			"Contact that the ACME account is registered with.",
			"Set it if the CA asks for one."),
		key("server.acme_directory", textValue{p: &s.ACMEDirectory, text: "an https URL", ok: checkDirectory},
			"Directory URL of the ACME server; it is contacted only for acme_hosts.",
			"Change it for a CA other than Let's Encrypt, or for its staging environment."),
		key("server.acme_ca_file", textValue{p: &s.ACMECAFile, text: "a PEM file, or empty", ok: checkPath},
			"CAs to trust for the connection to acme_directory, instead of the system's.",
			"Set it for an ACME server of your own."),
	}
}

// ParseTLSName checks an entry of server.tls_names and spells it as a certificate does.
func ParseTLSName(text string) (string, error) {
	name, err := parseHost(text)
	if addr, notAddr := netip.ParseAddr(name); notAddr == nil {
		if addr = addr.Unmap(); addr.IsUnspecified() {
			return "", fmt.Errorf("%s is an address to listen on; give one that clients use", name)
		}
		return addr.String(), nil
	}
	return name, err
}

func parseACMEHost(text string) (string, error) {
	name, err := parseHost(text)
	if err == nil && (net.ParseIP(name) != nil || !strings.Contains(name, ".") || strings.ContainsAny(name, "*_")) {
		err = fmt.Errorf("%q is not a public host name such as signalbox.example.com; put other names into server.tls_names", text)
	}
	return name, err
}

func checkTLSMode(text string) error {
	if text != TLSInternal {
		return fmt.Errorf("must be internal or empty, got %q; for ACME set server.acme_hosts, for files server.tls_cert_file", text)
	}
	return nil
}

func checkEmail(text string) error {
	if address, err := mail.ParseAddress(text); err != nil || address.Address != text {
		return fmt.Errorf("must be one address such as ops@example.com, got %q", text)
	}
	return nil
}

// checkDirectory does not repeat the text, which may hold a password.
func checkDirectory(text string) error {
	if u, err := url.Parse(text); err != nil || u.Scheme != "https" || u.Hostname() == "" || u.User != nil {
		return errors.New("must be an https URL without user and password, such as " + letsEncrypt)
	}
	return nil
}

// certificates holds the rules by which each name has one source of its certificate.
func (v *validator) certificates() {
	s := &v.c.Server
	if s.OwnAuthority() && s.TLSFiles() {
		v.add("server.tls", "must be empty while server.tls_cert_file is set: the certificate is either the server's own or yours")
	}
	for i, name := range s.ACMEHosts {
		switch {
		case slices.Contains(s.TLSNames, name):
			v.add("server.acme_hosts", fmt.Sprintf("%s is in server.tls_names too; a name has one certificate", name))
		case slices.Contains(s.ACMEHosts[:i], name):
			v.add("server.acme_hosts", fmt.Sprintf("%s is listed twice", name))
		}
	}
}

func reviewTLS(s *Server) (out []Warning) {
	idle := func(path string, set bool, without string) {
		if set {
			out = append(out, Warning{path, "has no effect without " + without})
		}
	}
	if !s.OwnAuthority() {
		idle("server.tls_names", len(s.TLSNames) > 0, `server.tls = "internal"`)
		idle("server.tls_trust_dir", s.TLSTrustDir != "", `server.tls = "internal"`)
	}
	if len(s.ACMEHosts) == 0 {
		idle("server.acme_email", s.ACMEEmail != "", "server.acme_hosts")
		idle("server.acme_ca_file", s.ACMECAFile != "", "server.acme_hosts")
	} else if s.BehindProxy {
		out = append(out, Warning{"server.acme_hosts", "orders fail behind a proxy that ends TLS; let the proxy get the certificate"})
	}
	return out
}
