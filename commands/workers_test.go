package commands

import (
	"regexp"
	"strings"
	"testing"

	"signalbox/transport/api/shape"
)

func TestQueuesTellAnUnreportedDepthFromNone(t *testing.T) {
	var out, talk strings.Builder
	o := newOptions(Stdio{Out: &out, Err: &talk}, Assets{})
	err := o.showQueues([]shape.Queue{{Name: "mail", Engine: "celery"},
		{Name: "jobs", Engine: "rq", PendingCount: new(int64)}})
	if err != nil || !regexp.MustCompile(`mail +celery +not reported .*\njobs +rq +0 `).MatchString(out.String()) ||
		!strings.Contains(talk.String(), "signalbox brokers show") {
		t.Errorf("%v\n%s%s", err, &out, &talk)
	}
}
