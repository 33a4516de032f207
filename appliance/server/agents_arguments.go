package server

import (
	"context"
	"fmt"

	"signalbox/appliance/agent/argument"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/kit/sliced"
)

// resealSlicesAtStart bounds how long a start waits for stored arguments to be sealed. A worker does the rest.
const resealSlicesAtStart = 50

// buildArguments makes the sealer of secret arguments, and applies it to what an earlier release or master secret has left.
func (p *agents) buildArguments(ctx context.Context) error {
	box, err := secret.NewSealer(p.master.Current, p.master.Previous...)
	if err != nil {
		return fmt.Errorf("key of task arguments: %w", err)
	}
	p.arguments = argument.NewSealer(box, p.redactor)
	settings := fmt.Sprintf("%q %q", p.master.AuditKeys().Fingerprints(), p.cfg.Agent.RedactionExtraKeyPatterns)
	p.resealer = &argument.Resealer{DB: p.db, Sealer: p.arguments, Settings: settings}
	for range resealSlicesAtStart {
		_, more, err := p.resealer.Slice(ctx)
		if err != nil {
			p.log.Warn().Err(err).Msg("secrets in stored task arguments not encrypted; it will be tried again")
			break
		}
		if !more {
			break
		}
	}
	return nil
}

func (p *agents) resealArguments(ctx context.Context) (int, error) {
	return sliced.Paced(ctx, p.clock, p.resealer.Slice)
}
