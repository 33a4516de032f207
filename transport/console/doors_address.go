package console

import (
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loopback"
	"signalbox/transport"
	"signalbox/transport/api/shape"
	"signalbox/transport/archivejoin"
)

// reach is how a peer gets to this server.
type reach struct {
	URL                string
	PEM                string // of the server's own authority, if the peer has to be given it
	Loopback, Insecure bool
}

// plainAddress has nothing that a shell, JSON or YAML would read as more than text.
var plainAddress = regexp.MustCompile(`^https?://[\w.:\[\]-]+(/[\w./~%-]*)?$`)

func reachOf(address string, authority *shape.Authority) (reach, error) {
	r := reach{URL: strings.TrimRight(address, "/")}
	u, err := url.Parse(r.URL)
	if err != nil || u.Hostname() == "" || !plainAddress.MatchString(r.URL) {
		return reach{}, fault.Field("address", "must look like https://signalbox.example.com")
	}
	r.Loopback = loopback.Is(u.Hostname())
	r.Insecure = !r.Loopback && u.Scheme == "http"
	if authority.Serves(r.URL) {
		r.PEM = authority.PEM
	}
	return r, nil
}

// address is what the server knows of itself. Without a public address, the one by which the browser came over TLS is the better
// guess: it is known to work from another machine.
func (v *visit) address() (a shape.Address, err error) {
	if err := v.get("/address", &a); err != nil {
		return a, err
	}
	own, _ := reachOf(a.URL, nil)
	seen, err := reachOf("https://"+v.Host+strings.TrimSuffix(v.c.base, Prefix), a.Authority)
	certified := a.Authority == nil || v.TLS == nil || seen.PEM != ""
	if err == nil && transport.OverTLS(v.Request, v.c.Proxied) && !seen.Loopback && certified && (!a.IsPublic || own.Loopback) {
		a.URL = seen.URL
	}
	return a, nil
}

// addressField is in the open when its value will not do for another machine.
func addressField(a shape.Address, peer string) field {
	f := field{Name: "address", Label: "Address of Signalbox", Kind: "url", Value: a.URL, Required: true, Advanced: true,
		Help: "As " + peer + " reaches it. From another machine it must be https."}
	if r, _ := reachOf(a.URL, nil); r.Loopback {
		f.Advanced, f.Help = false, "This one works only on the machine that runs Signalbox. Another machine needs https and a name or address that it can reach."
	}
	return f
}

// freeName is first, or else stem with the lowest number from 2 on that is not taken.
func freeName(first, stem string, taken func(string) bool) string {
	name := first
	for n := 2; taken(name); n++ {
		name = stem + "-" + strconv.Itoa(n)
	}
	return name
}

// OpenListen is the value of server.listen that lets other machines in.
func (r reach) OpenListen() string { return archivejoin.OpenListen(r.URL) }

// SaveAuthority is the lines that write the authority to signalbox-ca.pem, or none.
func (r reach) SaveAuthority() string {
	if r.PEM == "" {
		return ""
	}
	return "cat > signalbox-ca.pem <<'END'\n" + r.PEM + "END\n"
}
