package policy

import (
	"context"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/term"
)

// refusalsPatience is how long a dry run tries evictions, each of which asks two daemons about its files.
const refusalsPatience = 10 * time.Second

// foreseeRefusals marks the torrents of a dry run that hard links or other torrents would keep from being evicted, which no
// inventory shows. Their steps stay, since the policy will attempt them.
func (s *Service) foreseeRefusals(ctx context.Context, plan *Plan) {
	ctx, cancel := context.WithTimeout(ctx, refusalsPatience)
	defer cancel()
	unchecked := 0
	for i := range plan.Decisions {
		d := &plan.Decisions[i]
		if d.Verdict != Due || d.Step == nil || d.Step.Request.Operation != evict || isFolderKey(d.Key) {
			continue
		}
		switch refusal, err := s.o.Queue.Refusal(ctx, d.Step.Request); {
		case err != nil, ctx.Err() != nil:
			unchecked++
		case refusal.GetCode() == pb.ErrorCode_ERROR_CODE_UNSAFE_STATE:
			d.Verdict, d.Why = Unmet, "its eviction would be refused: "+refusal.GetMessage()
		}
	}
	plan.sort()
	if unchecked > 0 {
		plan.Notes = append(plan.Notes, term.Say("%s not checked for hard links and shared files, and may be refused",
			human.Plural(unchecked, "eviction was", "evictions were")))
	}
}
