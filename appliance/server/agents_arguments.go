package server

import (
	"context"
	"fmt"

	"signalbox/appliance/agent/argument"
	"signalbox/appliance/agent/task/records"
	"signalbox/appliance/agent/task/retry"
	"signalbox/appliance/kit/redact"
	"signalbox/appliance/kit/sliced"
)

// rewriteSlicesAtStart bounds how long a start waits for stored secrets to be sealed or masked. Workers do the rest.
const rewriteSlicesAtStart = 50

// buildArguments makes the sealer of secret arguments, and applies it to what an earlier release or master secret has left.
func (p *agents) buildArguments(ctx context.Context) {
	p.arguments = argument.NewSealer(p.sealer, p.redactor)
	p.resealer = &sliced.Rewrite{DB: p.db, Name: "sealed_arguments", Passes: append(p.arguments.Passes(), retry.ResealMessages(p.sealer)),
		Settings: fmt.Sprintf("%s %q %q", redact.Revision, p.master.AuditKeys().Fingerprints(), p.cfg.Agent.RedactionExtraKeyPatterns)}
	// New patterns do not start this again: masking cannot be undone, and a mistyped pattern would destroy the history.
	p.historyMasker = &sliced.Rewrite{DB: p.db, Name: "masked_history", Passes: records.MaskHistory(p.redactor, p.arguments),
		Settings: redact.Revision}
	p.beginRewrite(ctx, p.resealer)
	p.beginRewrite(ctx, p.historyMasker)
}

func (p *agents) beginRewrite(ctx context.Context, r *sliced.Rewrite) {
	for range rewriteSlicesAtStart {
		_, more, err := r.Slice(ctx)
		if err != nil {
			p.log.Warn().Err(err).Msg("secrets in stored tasks not encrypted or masked; it will be tried again")
			return
		}
		if !more {
			return
		}
	}
}

func (p *agents) resealArguments(ctx context.Context) (int, error) {
	return sliced.Paced(ctx, p.clock, p.resealer.Slice)
}
