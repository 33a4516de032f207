package server

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"signalbox/appliance/attention"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/refusal"
)

// checkRefusals also reports daemons that the server does not know, because a server that was started in the wrong directory knows none.
func (p *archiveControl) checkRefusals(ctx context.Context) (f attention.Finding, err error) {
	if !p.cfg.Archive.Enabled {
		return attention.Finding{Off: true}, nil
	}
	known, strangers, err := p.daemons.Refused(ctx)
	var texts, remedies []string
	note := func(r refusal.Refusal, who, remedyForToken string) {
		texts = append(texts, fmt.Sprintf("%s is refused: %s.", who, r.Why))
		if r.Cause == refusal.CauseToken {
			r.Remedy = remedyForToken
		}
		if !slices.Contains(remedies, r.Remedy) {
			remedies = append(remedies, r.Remedy)
		}
		f.LastAt = clock.Later(f.LastAt, r.At())
	}
	for _, d := range known {
		note(d.Refusal, "Daemon "+d.Name, "For a backup, run the command that `signalbox folders list` prints. "+
			"For another daemon, put the server's token into its token_file.")
	}
	if len(strangers) > 0 {
		latest := slices.MaxFunc(strangers, func(a, b refusal.Refusal) int { return a.At().Compare(b.At()) })
		who := "A daemon that this server does not know"
		if len(strangers) > 1 {
			who = "Each of " + human.Count(len(strangers), "daemon") + " that this server does not know"
		}
		note(latest, who, "If you usually start the server in another directory, stop it and start it there: this one keeps its data in "+
			p.cfg.DataDir+". Otherwise set the daemon up again with `signalbox folders add DIRECTORY --to DESTINATION`, or stop it.")
	}
	f.Text, f.Remedy = strings.Join(texts, " "), strings.Join(remedies, " ")
	return f, err
}
