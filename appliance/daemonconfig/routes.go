package daemonconfig

import (
	"cmp"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"signalbox/appliance/archive/wire/valid"
)

// Listen is the [listen] section: where other daemons reach this one directly.
type Listen struct {
	// Address is ListenAuto, ListenOff or [HOST]:PORT. The port is open only while a route can use it.
	Address string `toml:"address"`
	// Advertise are the addresses that other daemons are told, as HOST:PORT; empty: those of this machine.
	Advertise []string `toml:"advertise"`
}

// The words of listen.address.
const (
	ListenAuto = "auto" // UsualPort on every interface, or any port if that is taken
	ListenOff  = "off"
)

// UsualPort is the one after the server's.
const UsualPort = 7701

func (v *validator) listen(l Listen) {
	if _, _, ok := hostAndPort(l.Address); !ok && l.Address != ListenAuto && l.Address != ListenOff {
		v.add("listen.address", "must be %q, %q or [HOST]:PORT, such as \":%d\", got %q", ListenAuto, ListenOff, UsualPort, l.Address)
	}
	if len(l.Advertise) > valid.MaxAddresses {
		v.add("listen.advertise", "must have at most %d addresses, got %d", valid.MaxAddresses, len(l.Advertise))
	}
	if len(l.Advertise) > 0 && l.Address == ListenOff {
		v.add("listen.advertise", "must be empty while listen.address is %q", ListenOff)
	}
	for _, a := range l.Advertise {
		if host, port, ok := hostAndPort(a); !ok || host == "" || port == 0 || net.ParseIP(host).IsUnspecified() {
			v.add("listen.advertise", "must be HOST:PORT as another machine dials it, such as \"nas.example.org:%d\", got %q", UsualPort, a)
		}
	}
}

func hostAndPort(address string) (host string, port uint64, ok bool) {
	host, digits, err := net.SplitHostPort(address)
	if err != nil || len(address) > valid.MaxAddressBytes ||
		strings.ContainsFunc(host, func(r rune) bool { return r <= ' ' || r > unicode.MaxASCII-1 || r == '/' || r == '@' }) {
		return "", 0, false
	}
	port, err = strconv.ParseUint(digits, 10, 16)
	return host, port, err == nil
}

func (l Listen) render(line func(format string, args ...any)) {
	var quoted []string
	for _, a := range l.Advertise {
		quoted = append(quoted, strconv.Quote(a))
	}
	line("[listen]")
	line("# Where other daemons reach this one: auto (port %d, or a free one), off, or [HOST]:PORT. Open only while a route can use it.", UsualPort)
	line("address = %q", cmp.Or(l.Address, ListenAuto))
	line("# Addresses advertised to them, as HOST:PORT: for a forwarded port or a container. Empty: the addresses of this machine.")
	line("advertise = [%s]", strings.Join(quoted, ", "))
	line("")
}

// ownPlace is where a root of the kind may lie in a content root: on its file system, and where no content can be.
func ownPlace(content Root, kind RootKind) string {
	return filepath.Join(content.ControlDir(), string(kind))
}

// Within reports whether r is an outbox or receive root in the one place of the content root where that is allowed.
func (r Root) Within(content Root) bool {
	return content.Kind == Content && (r.Kind == Outbox || r.Kind == Receive) && filepath.Clean(r.Path) == ownPlace(content, r.Kind)
}

// WithDefaultRoots adds the receive and outbox roots that the role needs and the example lacks, within the destination or
// else the first content root.
func (e Example) WithDefaultRoots() Example {
	home := destinationRoot(e.Destination)
	if first := slices.IndexFunc(e.Roots, func(r Root) bool { return r.Kind == Content }); first >= 0 && e.Destination == "" {
		home = e.Roots[first]
	}
	for _, need := range []struct {
		kind   RootKind
		unless string
	}{{Receive, "source"}, {Outbox, "target"}} {
		if home.Path != "" && e.Role != need.unless && !slices.ContainsFunc(e.Roots, func(r Root) bool { return r.Kind == need.kind }) {
			e.Roots = append(slices.Clip(e.Roots), Root{ID: string(need.kind), Kind: need.kind, Path: ownPlace(home, need.kind)})
		}
	}
	return e
}
