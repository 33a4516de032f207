package broker

import (
	"cmp"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/secret"
)

// Kind is the protocol of a broker, spelled as agents spell it in broker_type.
type Kind string

// The kinds.
const (
	Redis Kind = "redis" // Valkey too
	AMQP  Kind = "amqp"
)

// Address is one URL of a broker.
type Address struct {
	Kind          Kind
	Network, Host string // as net.Dial takes them
	TLS, Insecure bool   // Insecure accepts any certificate
	AnyName       bool   // accepts a trusted certificate for another name
	User          string
	Password      secret.Text
	Database      string    // the number of a Redis database, or a virtual host
	Sentinel      *Sentinel // if set, Host is a Sentinel, and user, password and database are those of its master
}

// Sentinel holds what Celery takes from broker_transport_options. All addresses of a broker share one.
type Sentinel struct {
	Master   string // "": the only one
	User     string
	Password secret.Text
}

// read adds the options of one URL.
func (s *Sentinel) read(query url.Values) {
	s.Master = cmp.Or(query.Get("master_name"), s.Master)
	s.User = cmp.Or(query.Get("sentinel_username"), s.User)
	if query.Has("sentinel_password") {
		s.Password = secret.NewText(query.Get("sentinel_password"))
	}
}

// String is what may be shown: no user, password or option.
func (a Address) String() string {
	scheme := string(a.Kind)
	switch {
	case a.Network == "unix":
		return "redis+socket://" + a.Host + "?virtual_host=" + a.Database
	case a.Sentinel != nil:
		scheme = "sentinel"
	case a.TLS:
		scheme += "s"
	}
	return scheme + "://" + a.Host + "/" + a.Database
}

const (
	maxURL       = 2000
	maxAddresses = 5
)

var schemes = map[string]struct {
	kind Kind
	tls  bool
	port string // "": a Unix socket
}{
	"redis": {Redis, false, "6379"}, "rediss": {Redis, true, "6379"}, "valkey": {Redis, false, "6379"}, "valkeys": {Redis, true, "6379"},
	"redis+socket": {Redis, false, ""}, "unix": {Redis, false, ""}, "sentinel": {Redis, false, "26379"},
	"amqp": {AMQP, false, "5672"}, "pyamqp": {AMQP, false, "5672"}, "librabbitmq": {AMQP, false, "5672"}, "amqps": {AMQP, true, "5671"},
}

var (
	assignment = regexp.MustCompile(`^(export\s+)?[\w.]+\s*(=|:\s)\s*`)
	nextURL    = regexp.MustCompile(`(?i);\s*[a-z+]+://`)
	options    = regexp.MustCompile(`\?[a-z_]+=`)
	escape     = regexp.MustCompile(`%[0-9a-fA-F]{2}`)
)

// ParseURL reads a broker URL as Celery does, also with the name and quotes of the setting that it was copied from. Several
// URLs, separated by semicolons, are alternatives. Errors never quote the text.
func ParseURL(text string) ([]Address, error) {
	if len(text) > maxURL {
		return nil, fault.Field("url", "must have at most %d bytes", maxURL)
	}
	text = assignment.ReplaceAllString(strings.TrimSpace(text), "")
	if quote := text[:min(1, len(text))]; quote == `"` || quote == `'` {
		text = strings.TrimSuffix(strings.TrimSuffix(text[1:], ","), quote)
	}
	var all []Address
	sentinel := new(Sentinel)
	for text != "" {
		one := text
		if at := nextURL.FindStringIndex(text); at != nil {
			one, text = text[:at[0]], strings.TrimSpace(text[at[0]+1:])
		} else {
			text = ""
		}
		a, err := parseAddress(one, sentinel)
		if err != nil {
			return nil, err
		}
		all = append(all, a)
	}
	switch {
	case len(all) == 0:
		return nil, fault.Field("url", "must not be empty")
	case len(all) > maxAddresses || slices.ContainsFunc(all, func(a Address) bool { return a.Kind != all[0].Kind }):
		return nil, fault.Field("url", "must list at most %d URLs, all of Redis or all of RabbitMQ", maxAddresses)
	case slices.ContainsFunc(all, func(a Address) bool { return a.Sentinel != all[0].Sentinel }):
		return nil, fault.Field("url", "must list only Sentinels or none")
	}
	return all, nil
}

// parseAddress does without url.Parse, which refuses passwords that Python accepts and quotes them in its errors.
func parseAddress(text string, sentinel *Sentinel) (Address, error) {
	name, rest, found := strings.Cut(text, "://")
	scheme, known := schemes[strings.ToLower(name)]
	if !found || !known {
		return Address{}, fault.Field("url", "must begin with redis://, rediss://, redis+socket://, sentinel://, amqp:// or amqps://")
	}
	query := url.Values{}
	if at := options.FindStringIndex(rest); at != nil {
		query, _ = url.ParseQuery(rest[at[0]+1:]) // options that cannot be read are ignored, like unknown ones
		rest = rest[:at[0]]
	}
	user, password := query.Get("username"), query.Get("password")
	if at := strings.LastIndexByte(rest, '@'); at >= 0 && rest[0] != '/' {
		u, p, _ := strings.Cut(rest[:at], ":")
		user, password, rest = unescape(u), unescape(p), rest[at+1:]
	}
	host, path, _ := strings.Cut(rest, "/")
	a := Address{Kind: scheme.kind, Network: "tcp", TLS: scheme.tls, Database: unescape(path)}
	if strings.EqualFold(name, "sentinel") {
		sentinel.read(query)
		a.Sentinel = sentinel
		a.TLS = query.Has("ssl_cert_reqs") // there is no scheme for it
	}
	a.Insecure = a.TLS && slices.Contains([]string{"none", "cert_none", "0"}, strings.ToLower(query.Get("ssl_cert_reqs")))
	a.AnyName = a.TLS && strings.EqualFold(query.Get("ssl_check_hostname"), "false")
	if scheme.port == "" {
		a.Network, a.Host, a.Database = "unix", "/"+a.Database, ""
		if host != "" || path == "" {
			return a, fault.Field("url", "must have the absolute path of the socket, as in redis+socket:///run/redis.sock")
		}
	} else if a.Host, found = hostAndPort(host, scheme.port); !found {
		return a, fault.Field("url", "must have a host name or IP address, and a port from 1 to 65535")
	}
	if a.Kind == AMQP {
		user, password, a.Database = cmp.Or(user, "guest"), cmp.Or(password, "guest"), cmp.Or(a.Database, "/")
	} else {
		n, err := strconv.ParseUint(cmp.Or(strings.Trim(a.Database, "/"), query.Get("virtual_host"), query.Get("db"), "0"), 10, 31)
		if err != nil {
			return a, fault.Field("url", "must end with the number of the database, as in redis://host:6379/0")
		}
		a.Database = strconv.FormatUint(n, 10)
	}
	a.User, a.Password = user, secret.NewText(password)
	switch {
	case password == "**":
		return a, fault.Field("url", "has ** in place of the password: copy it from the settings, not from Celery's log")
	case query.Has("ssl_certfile"):
		return a, fault.Field("url", "has ssl_certfile: client certificates are not supported")
	case !isLine(user+password+a.Host+a.Database, maxURL) || len(a.Database) > maxName:
		return a, fault.Field("url", "must be one line without control characters, with a virtual host of at most %d bytes", maxName)
	}
	return a, nil
}

var hostName = regexp.MustCompile(`^[\w.-]+$`)

func hostAndPort(text, usualPort string) (string, bool) {
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		host, port = strings.Trim(text, "[]"), ""
	}
	host = cmp.Or(host, "localhost")
	n, err := strconv.ParseUint(cmp.Or(port, usualPort), 10, 16)
	return net.JoinHostPort(host, strconv.FormatUint(n, 10)), err == nil && n > 0 && (hostName.MatchString(host) || net.ParseIP(host) != nil)
}

// unescape leaves a percent sign alone that begins no escape, as Python does.
func unescape(text string) string {
	return escape.ReplaceAllStringFunc(text, func(e string) string {
		plain, _ := url.PathUnescape(e) // the pattern admits only valid ones
		return plain
	})
}

func isLine(text string, maxBytes int) bool {
	return len(text) <= maxBytes && utf8.ValidString(text) && !strings.ContainsFunc(text, unicode.IsControl)
}

// SeveralRedis completes "the URL …" or "the broker …". Each of Celery's processes stays with the server that it has reached, so
// after a failover tasks and events are spread over all of them. The nodes of a RabbitMQ cluster share theirs.
const SeveralRedis = "lists several Redis servers, and only one can be watched: give one URL, or those of the Sentinels"

// ListsSeveralRedis reports whether the addresses are a failover list of Redis servers, which is not supported.
func ListsSeveralRedis(all []Address) bool {
	return all[0].Kind == Redis && all[0].Sentinel == nil &&
		slices.ContainsFunc(all, func(a Address) bool { return a.String() != all[0].String() })
}

// TargetOf names a broker without its credentials.
func TargetOf(addresses []Address) string {
	targets := make([]string, len(addresses))
	for i, a := range addresses {
		targets[i] = a.String()
	}
	return strings.Join(targets, ";")
}
