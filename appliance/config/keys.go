package config

import (
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"syscall"
)

// maxSocketPath is the longest path that fits into a socket address beside its closing zero.
const maxSocketPath = len(syscall.RawSockaddrUnix{}.Path) - 1

// Key describes one setting.
type Key struct {
	// Path is the TOML path, such as "agent.command_timeout".
	Path string
	// Env are the SIGNALBOX_ variables that set the key, the one derived from Path first.
	Env []string
	// Z4J are the variables of the z4j server that set the key too.
	Z4J []string
	// Flag is the command line flag without dashes.
	Flag string
	// Kind names the type, Rule the accepted values, Default the default as a TOML literal.
	Kind, Rule, Default string
	// Doc says what the key does, Why when one would change it.
	Doc, Why string
	// Reload is true when a running appliance takes a new value on SIGHUP.
	Reload bool
	// Secret is true when the value is never shown and may come from a file.
	Secret bool
}

// Section is the TOML table of the key; empty for a key at the top.
func (k Key) Section() string {
	s, _, ok := strings.Cut(k.Path, ".")
	if !ok {
		return ""
	}
	return s
}

// Name is the last part of the path.
func (k Key) Name() string { return k.Path[strings.LastIndexByte(k.Path, '.')+1:] }

// Keys lists every setting in the order of the example file.
func Keys() []Key {
	bound := bind(Default())
	out := make([]Key, len(bound))
	for i, b := range bound {
		out[i] = b.Key
	}
	return out
}

// binding is a key tied to the field of one Config.
type binding struct {
	Key
	value
}

type option func(*binding)

// bind returns every key tied to the fields of c. It is the one table behind loading, checking and documentation.
func bind(c *Config) []binding {
	var all []binding
	all = append(all, bindTop(c)...)
	all = append(all, bindServer(&c.Server)...)
	all = append(all, bindTLS(&c.Server)...)
	all = append(all, bindMetrics(&c.Metrics)...)
	all = append(all, bindLog(&c.Log)...)
	all = append(all, bindSecret(&c.Secret)...)
	all = append(all, bindSignIn(&c.SignIn)...)
	all = append(all, bindOIDC(&c.OIDC)...)
	all = append(all, bindProxyAuth(&c.ProxyAuth)...)
	all = append(all, bindStore(&c.Store)...)
	all = append(all, bindBackup(&c.Backup)...)
	all = append(all, bindOffsite(&c.Offsite)...)
	all = append(all, bindAgentCommands(&c.Agent)...)
	all = append(all, bindAgentRetries(&c.Agent)...)
	all = append(all, bindAgentSessions(&c.Agent)...)
	all = append(all, bindAgentRecords(&c.Agent)...)
	all = append(all, bindSchedules(&c.Schedules)...)
	all = append(all, bindRoom(&c.Room)...)
	all = append(all, bindArchive(&c.Archive)...)
	return all
}

var flagOfPath = strings.NewReplacer(".", "-", "_", "-")

func key(path string, v value, doc, why string, opts ...option) binding {
	b := binding{value: v, Key: Key{
		Path: path, Doc: doc, Why: why, Kind: v.kind(), Rule: v.rule(), Default: v.literal(),
		Env:  []string{"SIGNALBOX_" + strings.ToUpper(strings.ReplaceAll(path, ".", "_"))},
		Flag: flagOfPath.Replace(path),
	}}
	for _, o := range opts {
		o(&b)
	}
	return b
}

// z4j adds variables of the z4j server.
func z4j(names ...string) option { return func(b *binding) { b.Z4J = append(b.Z4J, names...) } }

// short adds a shorter SIGNALBOX_ variable and, derived from it, a shorter flag.
func short(name string) option {
	return func(b *binding) {
		b.Env = append(b.Env, name)
		b.Flag = strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(name, "SIGNALBOX_"), "_", "-"))
	}
}

func reload(b *binding) { b.Reload = true }
func secret(b *binding) { b.Secret = true }

func bindTop(c *Config) []binding {
	return []binding{
		key("data_dir", textValue{p: &c.DataDir, text: "a directory path", ok: checkDataDir},
			"Directory of the database, generated secrets, the admin socket and addresses.json; created with mode 0700.",
			"Use a disk with reliable fsync; every acknowledgement waits for it."),
	}
}

func bindServer(s *Server) []binding {
	return []binding{
		key("server.listen", textValue{p: &s.Listen, text: "host:port; port 0 lets the system choose", ok: checkListen},
			"TCP address of the main listener: agents, REST API and health.",
			"Change it to accept connections from other machines; off loopback it needs TLS or behind_proxy.",
			short("SIGNALBOX_LISTEN"), z4j("Z4J_BIND_HOST", "Z4J_BIND_PORT")),
		key("server.admin_socket", textValue{p: &s.AdminSocket, text: "a path of at most 107 bytes (103 on macOS), or empty", ok: checkSocket},
			"Path of the local admin socket (mode 0600); empty means signalbox.sock in the data directory.",
			"Set it when the data directory's path is too long for a socket address."),
		key("server.tls_cert_file", textValue{p: &s.TLSCertFile, text: "a PEM file, or empty", ok: checkPath},
			"Certificate chain of the main listener, read again when it changes.",
			"Set it together with tls_key_file to serve TLS without a proxy.", reload),
		key("server.tls_key_file", textValue{p: &s.TLSKeyFile, text: "a PEM file, or empty", ok: checkPath},
			"Private key of the main listener, read again when it changes.",
			"Set it together with tls_cert_file.", reload),
		key("server.behind_proxy", boolValue{&s.BehindProxy},
			"States that a proxy in front terminates TLS, which permits a plain listener off loopback.",
			"Turn it on behind nginx, Caddy or a load balancer, and list that proxy in trusted_proxies."),
		key("server.public_url",
			textValue{p: &s.PublicURL, text: "an http or https URL, or empty", ok: checkPublicURL, normal: normalPublicURL},
			"Address at which users reach this server, such as https://example.com/signalbox. A proxy may keep or strip its path.",
			"Set it behind a proxy, and to have notifications link to the console."),
		key("server.allowed_hosts", hostsValue(&s.AllowedHosts, maxListEntries, "host names without port; *.example.com covers every name below", parseHost),
			"Host header allowlist; hosts other than these and that of public_url get 400. Empty allows every host.",
			"Set it to your public names to stop DNS rebinding.", z4j("Z4J_ALLOWED_HOSTS")),
		key("server.trusted_proxies", prefixesValue(&s.TrustedProxies),
			"Peers whose X-Forwarded-For header names the client. Empty trusts nobody.",
			"List your proxy, or rate limits and allowlists see its address instead of the client's.",
			z4j("Z4J_TRUSTED_PROXIES")),
		key("server.agent_ip_allowlist", prefixesValue(&s.AgentIPAllowlist),
			"Addresses of workers, room agents, MCP hosts and archive daemons, checked before the token. "+
				"Empty means no restriction; loopback is not exempt.",
			"Set it when all of them live in known networks.", z4j("Z4J_AGENT_IP_ALLOWLIST"), reload),
		key("server.api_ip_allowlist", prefixesValue(&s.APIIPAllowlist),
			"Addresses that may use the REST API. Empty means no restriction; loopback is not exempt.",
			"Set it to the networks of your operators and scripts.", z4j("Z4J_API_IP_ALLOWLIST"), reload),
		key("server.dashboard_ip_allowlist", prefixesValue(&s.DashboardIPAllowlist),
			"Addresses from which users may use /console and /gateway. Empty means no restriction; loopback is not exempt.",
			"Set it to the networks of the users who sign in.", z4j("Z4J_DASHBOARD_IP_ALLOWLIST"), reload),
		key("server.drain_timeout", durationValue{&s.DrainTimeout, seconds(1), seconds(600)},
			"How long a shutdown waits for requests and sessions before it ends them.",
			"Keep it below the stop timeout of your service manager."),
		key("server.heartbeat_url", secretValue{p: &s.HeartbeatURL, text: "an http or https URL, or empty", judge: checkHeartbeatURL},
			"URL that the server requests every minute while it can write to its database and check for problems.",
			"Set it to the ping URL of Healthchecks or of an Uptime Kuma push monitor, to be alerted when Signalbox is down.", secret),
		key("server.max_payload_size", sizeValue{&s.MaxPayloadSize, 128, 0},
			"Largest HTTP request body, unless a route needs more; larger ones get 413. API routes accept what their fields allow, "+
				"up to 16 MiB; /agent/events, console forms and the texts and files of rooms have their own limits.",
			"Raise it for an import that exceeds its route's limit.", z4j("Z4J_MAX_PAYLOAD_SIZE_BYTES")),
		key("server.events_body_limit", sizeValue{&s.EventsBodyLimit, 8 * KiB, GiB},
			"Largest body of POST /agent/events, where one upload carries up to 500 frames.",
			"Lower it to bound memory when many long-poll agents upload at once."),
	}
}

func bindMetrics(m *Metrics) []binding {
	return []binding{
		key("metrics.enabled", boolValue{&m.Enabled},
			"Allows /metrics to be served. By itself it opens nothing: listen or public says where.",
			"Turn it off to keep /metrics closed whatever listen and public say.", z4j("Z4J_METRICS_ENABLED")),
		key("metrics.listen", textValue{p: &m.Listen, text: "host:port, or empty", ok: optional(checkListen)},
			"Separate listener for /metrics; empty means none.",
			"Set it, for example to 127.0.0.1:7701, to scrape without touching the public port. Off loopback it needs auth_token."),
		key("metrics.auth_token", secretValue{p: &m.AuthToken, text: "16 to 1024 printable characters without spaces, or empty", judge: checkToken},
			"Bearer token that a scraper must present.",
			"Required as soon as /metrics can be reached from other machines.",
			z4j("Z4J_METRICS_AUTH_TOKEN"), secret, reload),
		key("metrics.public", boolValue{&m.Public},
			"Serves /metrics on the main listener as well; needs auth_token.",
			"Turn it on when only the main port is reachable.", z4j("Z4J_METRICS_PUBLIC")),
	}
}

func bindLog(l *Log) []binding {
	return []binding{
		key("log.level", enumValue[LogLevel]{&l.Level, LogLevels()},
			"Lowest level that is written.",
			"Use debug to follow single sessions; SIGHUP applies it without a restart.", reload),
		key("log.format", enumValue[LogFormat]{&l.Format, LogFormats()},
			"Form of log lines; auto is text on a terminal and JSON otherwise.",
			"Force json when a terminal is attached but a collector reads."),
	}
}

func bindSecret(s *Secrets) []binding {
	return []binding{
		key("secret.secret", secretValue{p: &s.Secret, text: "at least 32 bytes, or empty", judge: masterSecretRule},
			"Master secret behind agent tokens and project secrets; empty means one is generated in secret.key in the data directory.",
			"Set it, best by SIGNALBOX_SECRET_FILE, to keep it apart from the data.",
			short("SIGNALBOX_SECRET"), z4j("Z4J_SECRET"), secret),
		key("secret.previous_secrets", secretsValue(&s.PreviousSecrets),
			"Previous master secrets; tokens and API keys made under them stay valid, and their audit rows verify.",
			"Move the old secret here when you rotate; drop it once no token, API key or kept audit row depends on it.",
			short("SIGNALBOX_PREVIOUS_SECRETS"), z4j("Z4J_PREVIOUS_SECRETS"), secret),
	}
}

func checkDataDir(s string) error {
	if s == "" {
		return errors.New("must not be empty")
	}
	return checkPath(s)
}

func checkPath(s string) error {
	if strings.ContainsRune(s, 0) {
		return errors.New("must not contain a zero byte")
	}
	return nil
}

func checkSocket(s string) error {
	if len(s) > maxSocketPath {
		return fmt.Errorf("a socket path holds at most %d bytes, got %d", maxSocketPath, len(s))
	}
	return checkPath(s)
}

func optional(rule func(string) error) func(string) error {
	return func(s string) error {
		if s == "" {
			return nil
		}
		return rule(s)
	}
}

// checkToken keeps a bearer token to what a header carries unharmed.
func checkToken(s Secret) error {
	t := s.Reveal()
	if len(t) < 16 || len(t) > 1024 {
		return fmt.Errorf("must be 16 to 1024 characters long, got %d", len(t))
	}
	return checkCredential(s)
}

// checkHeartbeatURL drops the parser's error, which quotes the URL.
func checkHeartbeatURL(s Secret) error {
	if err := checkCredential(s); err != nil {
		return err
	}
	u, err := url.Parse(s.Reveal())
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" {
		return errors.New("must be a URL that begins with http:// or https:// and a host")
	}
	port, err := strconv.ParseUint(u.Port(), 10, 16)
	if u.Port() != "" && (err != nil || port == 0) {
		return errors.New("must have a port from 1 to 65535")
	}
	return nil
}
