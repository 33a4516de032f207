package console

import (
	"cmp"
	"slices"
	"strings"

	"signalbox/appliance/term"
	"signalbox/transport/api/shape"
)

// The pages' words for what a job's explanation names.
var (
	jobSummaries = map[string]string{
		"preflight": "The job is checking the content and the daemons again.",
		"retention": "The evicted copy stays in the trash until the retention period ends.",
	}
	daemonCommandLabels = map[string]string{"assign_job": "Accept the job", "cancel_job": "Cancel the job", "close_job": "Close the job",
		"reconcile_job": "Reconcile the job", "request_job_snapshot": "Report the job"}

	// By command line: the page that shows the same, and the button that does the same.
	advisedPages = map[string]struct{ label, area string }{"daemons show": {"View daemon", "daemons"}, "routes test": {"View route", "routes"},
		"jobs explain": {"View that job", "jobs"}, "policies enable": {"View policy", "policies"}, "batches resume": {"View batch", "batches"},
		"policies retry": {"View policy", "policies"}}
	advisedButtons = map[string]string{"jobs retry": labelRetry, "jobs restore": restoreDecision.Verb, "jobs cancel": cancelDecision.Verb}
)

func (v *visit) whyJob(id string) (*why, error) {
	var e shape.JobExplanation
	if err := v.get(path("jobs", id, "explain"), &e); err != nil {
		return nil, err
	}
	w := tellJob(e.Marked.Summary, e.Marked.Sentences)
	if next := e.Marked.NextAction; next.Code != term.CodeNothing {
		w.Advice = inPageWords(v.adviseOnPage(w, next))
	}
	for _, c := range e.Commands {
		for _, d := range c.Deliveries {
			to := c.Daemon + ": " + strings.ToLower(words(cmp.Or(plain(c.Step), c.Kind)))
			w.Attempts = append(w.Attempts, whyAttempt{to, d.Outcome, plain(d.Reason), d.ClaimedAt})
		}
	}
	if !slices.ContainsFunc(w.Attempts, func(a whyAttempt) bool { return a.Outcome != "acked" }) {
		w.Attempts = nil // the steps tell it better
	}
	const newest = 20
	w.Attempts = w.Attempts[max(0, len(w.Attempts)-newest):]
	return w, nil
}

// tellJob leaves out what the page shows elsewhere. Of a wait for daemons it says once, at the top, who is offline and since when.
func tellJob(summary term.Sentence, sentences []term.Sentence) *why {
	w := &why{Summary: cmp.Or(jobSummaries[summary.Code], inPageWords(summary))}
	awaitsDaemons := summary.Code == "client_offline" && slices.ContainsFunc(sentences, func(s term.Sentence) bool { return s.Code == term.CodeOffline })
	var offline []string
	for _, s := range sentences {
		switch {
		case s.Code == term.CodeReturnsTo, s.Code == term.CodeSide, awaitsDaemons && s.Code == term.CodeWaitDetail:
		case awaitsDaemons && s.Code == term.CodeOffline:
			offline = append(offline, inPageWords(s))
			w.Summary = strings.Join(offline, " ")
		default:
			w.Story = append(w.Story, sentence(inPageWords(s)))
		}
	}
	return w
}

// adviseOnPage points advice to the pages and buttons that do what its command lines do.
func (v *visit) adviseOnPage(w *why, advice term.Sentence) term.Sentence {
	for i, p := range advice.Parts {
		if p.Kind != term.KindCommandLine {
			continue
		}
		if page, ok := advisedPages[p.Value]; ok && p.ID != "" {
			w.offer(page.label, v.url(page.area, p.ID))
			advice.Parts[i].Text = inQuotes(page.label)
		} else if button, ok := advisedButtons[p.Value]; ok && v.operates() {
			advice.Parts[i].Text = inQuotes(button)
		}
	}
	return advice
}

func inPageWords(s term.Sentence) string {
	var out strings.Builder
	for i, p := range s.Parts {
		text := p.Text
		switch {
		case p.Kind == "": // it may pass on what is stored
			text = inPageTerms(text)
		case p.Kind == term.KindAge, p.Kind == term.KindSince:
			text = roughAge(p)
		case p.Kind == term.KindServer && i == 0:
			text = "The server"
		case p.Kind == term.KindServer:
			text = "the server"
		case p.Kind == term.KindStep && jobStepLabels[p.Value] != "":
			text = inQuotes(jobStepLabels[p.Value])
		case p.Kind == term.KindDaemonCommand && daemonCommandLabels[p.Value] != "":
			text = inQuotes(daemonCommandLabels[p.Value])
		}
		out.WriteString(text)
	}
	return out.String()
}
