package admin

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"os"
	"time"

	"signalbox/appliance/ops/recovery/rebuild"
	"signalbox/commands/cli"
)

// probeTimeout is how long a lost machine can delay its recovery.
const probeTimeout = 3 * time.Second

// checkPredecessor refuses to replace a server that responds, unless takeOver is set. It never calls one dead: an idle one leaves no
// trace in the bucket, and may be out of this machine's reach.
func checkPredecessor(ctx context.Context, o *cli.Options, p rebuild.Predecessor, takeOver bool) error {
	effect := "Nothing tells it of this recovery, so both would run the schedules"
	if p.Stops {
		effect = "After this recovery it will stop its schedules, rules, policies and backups"
	}
	if address := respondingAddress(ctx, p); address != "" && !takeOver {
		refusal := cli.Exitf(cli.ExitConflict, "the server on %s is running: %s responds right now; nothing was changed",
			cli.OneLine(p.Host), cli.OneLine(address))
		refusal.Hint = "to practise, add --rehearse; to replace that server, stop it first, or add --take-over"
		return refusal
	}
	o.Out.Say("warning: the server on %s was active %s ago and may still be running. %s. To practise without that, use --rehearse",
		cli.OneLine(p.Host), max(o.Now().Sub(p.LastActive), 0).Round(time.Second), effect)
	return nil
}

// respondingAddress tries the server's admin socket if this is its machine, and then the address of its clients.
func respondingAddress(ctx context.Context, p rebuild.Predecessor) string {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	host, _ := os.Hostname()
	if host == p.Host {
		conn, err := new(net.Dialer).DialContext(ctx, "unix", p.Config.AdminSocketPath())
		if err == nil {
			_ = conn.Close()
			return p.Config.AdminSocketPath()
		}
	}
	s := p.Config.Server
	url := s.PublicURL
	switch {
	case url != "":
	case len(s.ACMEHosts) > 0:
		url = "https://" + s.ACMEHosts[0]
	case s.OwnAuthority() && host != p.Host:
		url = s.OwnURL(p.Host, s.Listen)
	default:
		return ""
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url+"/readyz", nil)
	if err != nil {
		return ""
	}
	// The request holds no secret, and its response can only refuse the recovery.
	probe := http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	response, err := probe.RoundTrip(request)
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return ""
	}
	return url
}
