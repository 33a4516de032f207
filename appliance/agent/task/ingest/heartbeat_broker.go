package ingest

import (
	"cmp"
	"slices"
	"strings"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/task/watch"
	"signalbox/appliance/agent/trend"
	"signalbox/appliance/kit/rawjson"
	"signalbox/appliance/kit/truncate"
	"signalbox/store"
)

// BrokerHealth is the evidence in a heartbeat that an engine's broker works, or that it does not.
type BrokerHealth struct {
	Engine string // "": the check of all engines failed
	Works  bool
	Error  string // completes "the broker …"; "" if the agent named no error
}

// BrokerHook gets that evidence inside the transaction that stores the heartbeat. It returns none but the store's errors.
type BrokerHook func(tx *store.Tx, p agent.Peer, health []BrokerHealth) error

// maxHealthEngines bounds the rows that one heartbeat may touch.
const maxHealthEngines = 16

// readBrokerHealth reads adapter_health. Celery's agent sets broker_connected without connecting. It uses the broker only to
// ask its worker for details, once a minute: with the broker down that check times out, and later heartbeats lack the details.
func readBrokerHealth(health rawjson.Value) (all []BrokerHealth) {
	if health.Get("error").Kind() == rawjson.String {
		return []BrokerHealth{{}}
	}
	n, seen := 0, map[string]bool{}
	for key := range health.EachMember() {
		if n++; n > maxHealthKeys || len(seen) == maxHealthEngines {
			break
		}
		engine := string(key[:max(strings.LastIndexByte(string(key), '.'), 0)])
		if engine == "" || seen[engine] || truncate.Runes(engine, maxEngineChars) != engine {
			continue
		}
		seen[engine] = true
		field := func(name string) string {
			text, _ := health.Get(engine + "." + name).AppendStr(nil)
			return strings.ToLower(string(text))
		}
		switch {
		case field("broker_error") != "":
			all = append(all, BrokerHealth{Engine: engine, Error: describeBrokerError(field("broker_error"))})
		case field("error") != "" || field("broker_connected") == "false":
			all = append(all, BrokerHealth{Engine: engine})
		case engine != "celery" || health.Get("celery.worker_details").Exists():
			all = append(all, BrokerHealth{Engine: engine, Works: true})
		}
	}
	return all
}

// UnknownBrokerError is the BrokerHealth.Error of an error that is not known to be about the connection.
const UnknownBrokerError = "fails with an error; see the worker's log"

// describeBrokerError keeps nothing of the text: it may quote a URL, and the agent may have cut that in mid-password.
func describeBrokerError(text string) string {
	for _, known := range [...]struct{ parts, meaning string }{
		{"access_refused|authentication|wrongpass|noauth|invalid username|invalid password", "refuses the user name or password"},
		{"refused|no such file", "does not accept connections"},
		{"timeout|timed out", "did not respond in time"},
		{"not known|name resolution", "has a name that could not be looked up"},
		{"certificate", "has a certificate that is not trusted"},
		{"closed|reset by peer", "closed the connection"},
	} {
		for part := range strings.SplitSeq(known.parts, "|") {
			if strings.Contains(text, part) {
				return known.meaning
			}
		}
	}
	return UnknownBrokerError
}

func (w *batch) brokerHealth(health []BrokerHealth) error {
	if len(health) == 0 || w.r.opts.OnBrokers == nil {
		return nil
	}
	if health[0] == (BrokerHealth{}) {
		if isBusy, err := taskExplainsFailedCheck(w.tx, w.g.peer); err != nil || isBusy {
			return err
		}
	}
	return w.r.opts.OnBrokers(w.tx, w.g.peer, health)
}

// taskExplainsFailedCheck reports whether the peer's worker may only be busy. Celery's agent checks the broker by asking its own
// worker, which does not respond while a solo pool runs a task, nor while a warm shutdown waits for one. Ends are reported through the
// broker, so in an outage its tasks soon seem to run for too long, and explain nothing. A connected broker decides by itself.
func taskExplainsFailedCheck(tx store.Reader, p agent.Peer) (bool, error) {
	running, err := tasksRunByPeer(tx, p)
	if err != nil || len(running) == 0 {
		return false, err
	}
	isSolo, hasBroker, err := selectPoolAndBroker(tx, p)
	if err != nil || isSolo || hasBroker {
		return isSolo, err
	}
	longest, err := trend.LongestRuns(tx, p.ProjectNo, watch.NamesOf(running))
	return slices.ContainsFunc(running, func(t watch.RunningTask) bool {
		return tx.Now().Sub(t.StartedAt) < cmp.Or(watch.LongRunFactor*longest[t.Name], watch.StoppingGrace)
	}), err
}
