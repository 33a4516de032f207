package commands

import (
	"context"
	"path/filepath"
	"strings"

	"signalbox/transport/api/shape"
	"signalbox/transport/certs"
)

// tlsLine is a command line of the group tls that reaches the same server as this one.
func (o *options) tlsLine(sub string) string {
	line := strings.TrimSpace("signalbox tls " + sub)
	for _, flag := range [][2]string{{"config", o.configFile}, {"data-dir", o.dataDir}, {"server", o.server}, {"api-key-file", o.apiKeyFile},
		{"ca-file", o.caFile}} {
		if flag[1] != "" {
			line += " --" + flag[0] + " " + shellQuote(flag[1])
		}
	}
	return line
}

// workerLines make a worker trust the authority. SSL_CERT_FILE is no part of a minted environment: where the file is missing, it
// would end all TLS of the worker.
func (o *options) workerLines(a *shape.Authority) string {
	lines := "  " + o.tlsLine("bundle") + " > signalbox-bundle.pem   # copy it to the worker's machine, and there:\n" +
		`  export SSL_CERT_FILE="$PWD/signalbox-bundle.pem"`
	if a.TrustDir != "" {
		lines += "   # on the server's machine: " + filepath.Join(a.TrustDir, certs.BundleFile)
	}
	return lines
}

// trustLines are what each kind of client needs.
func (o *options) trustLines(a *shape.Authority) string {
	return strings.Join([]string{
		"An agent, created with --brain-url " + a.URL + ":",
		o.workerLines(a),
		"",
		"An archive daemon, or this command line on another machine:",
		"  " + o.tlsLine("ca") + " > signalbox-ca.pem   # copy it there, and there:",
		"  signalbox daemon init --control wss" + strings.TrimPrefix(a.URL, "https") + "/daemon/v2 --ca-file signalbox-ca.pem …",
		"  signalbox status --server " + a.URL + " --ca-file signalbox-ca.pem --api-key-file admin.key",
		"",
		"A browser: import signalbox-ca.pem as an authority for websites, then open " + a.URL + "/console/",
		"  SHA-256 " + a.SHA256,
	}, "\n")
}

// authorityOf returns the server's own authority if a client of the address needs it. It serves advice, so a failure is none.
func authorityOf(ctx context.Context, c *client, address string) *shape.Authority {
	var answer shape.Address
	if !strings.HasPrefix(address, "https://") || c.get(ctx, "/address", nil, &answer) != nil || !answer.Authority.Serves(address) {
		return nil
	}
	return answer.Authority
}

func (o *options) adviseWorkerTrust(ctx context.Context, c *client, brainURL string) {
	if a := authorityOf(ctx, c, brainURL); a != nil {
		o.out.say("the worker must trust the server's built-in CA:\n%s", o.workerLines(a))
	}
}

// browserAdvice goes with a link to a server that has its own authority.
func (o *options) browserAdvice() string {
	return "A browser warns until it trusts the server's built-in CA. For the steps, run: " + o.tlsLine("")
}
