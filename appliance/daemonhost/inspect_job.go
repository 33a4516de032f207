package daemonhost

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"signalbox/appliance/archive/daemon/testjob"
	"signalbox/appliance/daemonconfig"
)

// testJobs runs a small job on each of the writable roots. Where the daemon has no root of a kind, another one stands in for the
// machine at the far end.
func testJobs(ctx context.Context, c *daemonconfig.Config, writable map[daemonconfig.RootKind][]opened) (out []Finding) {
	p, err := publishing(c.Publish)
	if err != nil {
		return nil // a finding of its own
	}
	content, outbox, receive := writable[daemonconfig.Content], writable[daemonconfig.Outbox], writable[daemonconfig.Receive]
	for i := range max(len(content), len(outbox), len(receive)) {
		var names []string
		pick := func(lists ...[]opened) (o opened) {
			for _, list := range lists {
				if len(list) > 0 {
					o = list[min(i, len(list)-1)]
					break
				}
			}
			if !slices.Contains(names, o.ID) {
				names = append(names, o.ID)
			}
			return o
		}
		job := testjob.Job{Content: pick(content, outbox).dir, Outbox: pick(outbox, receive).dir, Receive: pick(receive, outbox).dir,
			Evict: c.Role != "target", Options: publishOptions(p)}
		f := Finding{Subject: "test job", OK: true, Text: "copied and verified"}
		if job.Evict && len(content) > 0 {
			f.Text = "copied, verified and evicted"
		}
		f.Text += " a few files in " + strings.Join(names, ", ")
		if err := job.Run(ctx); err != nil {
			f.OK, f.Text = false, fmt.Sprintf("in %s: %v", strings.Join(names, ", "), err)
			f.NoSpace = isNoSpace(err)
		}
		out = append(out, f)
	}
	return out
}
