// Package doctor finds what is wrong with the surroundings of a server, and says what to do. It examines the server's machine,
// keeps what a running server notices, and has the sentences that both share with the checks from an agent's side.
package doctor

import (
	"fmt"
	"net/netip"
	"slices"
	"time"
)

// Check names one kind of trouble. Scripts match these names.
type Check string

// The checks of docs/reference/server.md.
const (
	Server      Check = "server"
	Credential  Check = "credential"
	Upgrade     Check = "upgrade"
	Buffering   Check = "buffering"
	Idle        Check = "idle"
	BodyLimit   Check = "body_limit"
	Address     Check = "client_address"
	Clock       Check = "clock"
	Descriptors Check = "descriptors"
	Disk        Check = "disk"
	Growth      Check = "growth"
	BackupDir   Check = "backup_dir"
	Offsite     Check = "offsite"
	Fsync       Check = "fsync"
	FileSystem  Check = "file_system"
	Synced      Check = "synced_folder"
	Owner       Check = "owner"
	Port        Check = "port"
	DNS         Check = "dns"
	TLS         Check = "tls"
	OtherWriter Check = "other_writer"
	Secret      Check = "master_secret"
	Integrity   Check = "integrity"
	AuditChain  Check = "audit_chain"
)

// Level is how a check came out.
type Level string

// The levels.
const (
	OK      Level = "ok"
	Skipped Level = "skipped" // could not be checked
	Note    Level = "note"    // worth knowing, nothing to mend
	Warning Level = "warning" // works, but not well or not for long
	Problem Level = "problem" // does not work, or puts data at risk
)

// Result is what one check found.
type Result struct {
	Check  Check  `json:"check"`
	Level  Level  `json:"level"`
	Found  string `json:"found"`
	Remedy string `json:"remedy,omitempty"`
}

// Is makes a result of the check.
func (c Check) Is(level Level, format string, args ...any) Result {
	return Result{Check: c, Level: level, Found: fmt.Sprintf(format, args...)}
}

// Do adds what to do about it.
func (r Result) Do(format string, args ...any) Result {
	r.Remedy = fmt.Sprintf(format, args...)
	return r
}

// String is what was found and what to do.
func (r Result) String() string {
	if r.Remedy == "" {
		return r.Found
	}
	return r.Found + " " + r.Remedy
}

// Report is the results of an examination. A check may have several.
type Report []Result

// Count returns how many results have the level.
func (r Report) Count(level Level) (n int) {
	for _, result := range r {
		if result.Level == level {
			n++
		}
	}
	return n
}

// With adds a result, in place of one that says that its check has passed.
func (r Report) With(result Result) Report {
	if i := slices.IndexFunc(r, func(old Result) bool { return old.Check == result.Check && old.Level == OK }); i >= 0 {
		return slices.Replace(r, i, i+1, result)
	}
	return append(r, result)
}

// UpgradeStripped is the result for a proxy that lets no WebSocket through.
func UpgradeStripped(proxy string) Result {
	return Upgrade.Is(Problem, "The proxy at %s removes Upgrade.", proxy).
		Do("In nginx, set `proxy_http_version 1.1` and pass the headers Upgrade and Connection; or give agents `Z4J_TRANSPORT=longpoll`.")
}

// AddressLost is the result for a proxy whose X-Forwarded-For is not believed.
func AddressLost(proxy netip.Addr) Result {
	return Address.Is(Warning, "All clients behind %s count as one, because its X-Forwarded-For is not trusted.", proxy).
		Do("If that is your proxy, add `%s` to `server.trusted_proxies`.", proxy)
}

// WrongSecret is the result for a database that expects a master secret which the server does not have.
func WrongSecret() Result {
	return Secret.Is(Problem, "The database was written under another master secret; agents and API keys made under that one are refused.").
		Do("Put the right secret back, or name the other in `secret.previous_secrets`, and restart. " +
			"If it is lost, run `signalbox secret accept-loss`.")
}

// MissingSecret is the result for a server that lacks a previous master secret on which so many things depend.
func MissingSecret(lost int) Result {
	return Secret.Is(Problem, "Tokens, API keys or settings that do not work without a previous master secret: %d. "+
		"`signalbox secret check` lists them.", lost).
		Do("Restart with that secret in `--previous-secrets-file FILE` or `secret.previous_secrets`. " +
			"To go on without it, run `signalbox secret accept-loss`.")
}

// RaiseTimeout is the remedy for connections that are cut.
const RaiseTimeout = "Raise the proxy's read timeout to 90 s; in nginx, `proxy_read_timeout 90s`."

// Seconds words a duration in whole seconds.
func Seconds(d time.Duration) string { return fmt.Sprintf("%.0f s", d.Abs().Seconds()) }
