package cli

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"signalbox/transport"
	"signalbox/transport/api/shape"
	"signalbox/transport/certs"
)

// Forms of a minted environment.
const (
	FormatShell = "shell"
	FormatEnv   = "env"
)

// EnvList is an environment in order; as JSON it is an object.
type EnvList [][2]string

func (e EnvList) MarshalJSON() ([]byte, error) {
	var b strings.Builder
	b.WriteByte('{')
	for i, pair := range e {
		if i > 0 {
			b.WriteByte(',')
		}
		value, err := transport.EncodeJSON(pair[1])
		if err != nil {
			return nil, err
		}
		fmt.Fprintf(&b, "%q:%s", pair[0], value)
	}
	b.WriteByte('}')
	return []byte(b.String()), nil
}

// TLSLine is a command line of the group tls that reaches the same server as this one.
func (o *Options) TLSLine(sub string) string {
	line := strings.TrimSpace("signalbox tls " + sub)
	for _, flag := range [][2]string{{"config", o.ConfigFile}, {"data-dir", o.DataDir}, {"server", o.Server}, {"api-key-file", o.APIKeyFile},
		{"ca-file", o.CAFile}} {
		if flag[1] != "" {
			line += " --" + flag[0] + " " + ShellQuote(flag[1])
		}
	}
	return line
}

// WorkerLines make a worker trust the authority. SSL_CERT_FILE is no part of a minted environment: where the file is missing, it
// would end all TLS of the worker.
func (o *Options) WorkerLines(a *shape.Authority) string {
	lines := "  " + o.TLSLine("bundle") + " > signalbox-bundle.pem   # copy it to the worker's machine, and there:\n" +
		`  export SSL_CERT_FILE="$PWD/signalbox-bundle.pem"`
	if a.TrustDir != "" {
		lines += "   # on the server's machine: " + filepath.Join(a.TrustDir, certs.BundleFile)
	}
	return lines
}

// AuthorityOf returns the server's own authority if a client of the address needs it. It serves advice, so a failure is none.
func AuthorityOf(ctx context.Context, c *Client, address string) *shape.Authority {
	var answer shape.Address
	if !strings.HasPrefix(address, "https://") || c.Get(ctx, "/address", nil, &answer) != nil || !answer.Authority.Serves(address) {
		return nil
	}
	return answer.Authority
}

// AdviseWorkerTrust says how a worker can trust the built-in CA, if the server uses it.
func (o *Options) AdviseWorkerTrust(ctx context.Context, c *Client, brainURL string) {
	if a := AuthorityOf(ctx, c, brainURL); a != nil {
		o.Out.Say("the worker must trust the server's built-in CA:\n%s", o.WorkerLines(a))
	}
}
