// Package archivejoin has the link by which a machine joins the archive, and both ends of the exchange that trades it for the
// token of daemons.
package archivejoin

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"net/netip"
	"net/url"
	"regexp"
	"strings"

	"signalbox/appliance/archive/control/invite"
	"signalbox/appliance/kit/input"
	"signalbox/appliance/kit/loopback"
	"signalbox/appliance/kit/secret"
)

// Path is where links lead, below the server's base URL.
const Path = "/daemon/v2/join"

// MaxFallbacks bounds the further addresses of a link.
const MaxFallbacks = 3

// Link is an invitation with all that a machine needs to find and recognize the server.
type Link struct {
	Server    string           // base URL
	Fallbacks []netip.AddrPort // tried in place of its host, which the machine may be unable to resolve; only with CA
	CA        string           // SHA-256 of the built-in CA in hex; empty: the machine's own roots decide
	Name      string           // of the daemon; empty: the machine chooses
	Code      secret.Text
}

// Reveal spells the link. Its fields stand behind #, which no browser or proxy sends on. The code is last, so that a link that was
// cut short cannot lose its pin and still work.
func (l Link) Reveal() string {
	var fields []string
	if l.Name != "" {
		fields = append(fields, "name="+l.Name)
	}
	for _, at := range l.Fallbacks {
		fields = append(fields, "or="+at.String())
	}
	if l.CA != "" {
		fields = append(fields, "ca="+l.CA)
	}
	return l.Server + Path + "#" + strings.Join(append(fields, "code="+l.Code.Reveal()), ",")
}

// LocalOnly reports a link that works only on the server's own machine.
func (l Link) LocalOnly() bool {
	local, _ := CheckServer(l.Server)
	return local && len(l.Fallbacks) == 0
}

// Servers lists the base URLs to try, best first.
func (l Link) Servers() []string {
	list := []string{l.Server}
	u, _ := url.Parse(l.Server)
	for _, at := range l.Fallbacks {
		u.Host = at.String()
		list = append(list, u.String())
	}
	return list
}

var (
	plainURL  = regexp.MustCompile(`^https?://[\w.:\[\]-]+(/[\w./~%-]*)?$`)
	plainCode = regexp.MustCompile(`^[a-z2-7]{26}$`)
)

// CheckServer refuses a base URL that is malformed or would expose the token. It reports whether the URL leads to this machine only.
func CheckServer(base string) (local bool, err error) {
	u, err := url.Parse(base)
	if err != nil || u.Hostname() == "" || !plainURL.MatchString(base) {
		return false, errors.New("must look like https://signalbox.example.com")
	}
	if local = loopback.Is(u.Hostname()); u.Scheme == "http" && !local {
		return false, errors.New("must be https for another machine: the token would cross the network unencrypted")
	}
	return local, nil
}

// Parse reads a link as it is pasted: wrapped over lines, in quotes or brackets, or with a sentence's punctuation. Its errors
// repeat nothing of it.
func Parse(text string) (l Link, err error) {
	text = strings.Trim(strings.Join(strings.Fields(input.Visible(text)), ""), "\"'`<>()[].,;:!?‘’“”")
	server, fields, ok := strings.Cut(text, Path+"#")
	if !ok {
		return l, errors.New("must be the whole link that `signalbox daemons invite` or the console printed")
	}
	if _, err := CheckServer(server); err != nil {
		return l, err
	}
	l.Server = server
	for field := range strings.SplitSeq(fields, ",") {
		switch key, value, _ := strings.Cut(field, "="); key { // a later version may add keys
		case "name":
			l.Name, ok = value, ok && invite.CheckName(value) == nil
		case "or":
			at, err := netip.ParseAddrPort(value)
			l.Fallbacks, ok = append(l.Fallbacks, at), ok && err == nil && at.Addr().Zone() == ""
		case "ca":
			sum, err := hex.DecodeString(value)
			l.CA, ok = hex.EncodeToString(sum), ok && err == nil && len(sum) == sha256.Size && strings.HasPrefix(server, "https:")
		case "code":
			l.Code = secret.NewText(value)
		}
	}
	if !ok || !plainCode.MatchString(l.Code.Reveal()) || len(l.Fallbacks) > MaxFallbacks || len(l.Fallbacks) > 0 && l.CA == "" {
		return Link{}, errors.New("is incomplete or damaged; copy it again")
	}
	return l, nil
}
