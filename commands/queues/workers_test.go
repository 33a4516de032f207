package queues

import (
	"regexp"
	"strings"
	"testing"

	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func TestQueuesTellAnUnreportedDepthFromNone(t *testing.T) {
	var out, talk strings.Builder
	o := cli.NewOptions(cli.Stdio{Out: &out, Err: &talk}, cli.Assets{})
	err := showQueues(o, []shape.Queue{{Name: "mail", Engine: "celery"},
		{Name: "jobs", Engine: "rq", PendingCount: new(int64)}})
	if err != nil || !regexp.MustCompile(`mail +celery +not reported .*\njobs +rq +0 `).MatchString(out.String()) ||
		!strings.Contains(talk.String(), "signalbox brokers show") {
		t.Errorf("%v\n%s%s", err, &out, &talk)
	}
}
