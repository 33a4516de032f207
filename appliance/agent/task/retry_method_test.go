package task

import (
	"slices"
	"testing"
	"time"
)

func TestMethodOfARetry(t *testing.T) {
	t.Parallel()
	now := time.Unix(1000, 0)
	exact, rebuilt := RetryMethod{Exact: true}, RetryMethod{}
	refused := func(s RetryState) RetryMethod { return RetryMethod{Refusal: s} }
	step := slices.Index(rankedRoles[:], Step)
	for name, c := range map[string]struct {
		terms                         RetryTerms
		alone, plain, edited, insists RetryMethod // alone: the project has no agent
	}{
		"stored":          {RetryTerms{HasMessage: true}, exact, exact, rebuilt, exact},
		"stored step":     {RetryTerms{HasMessage: true, roleRank: step}, exact, exact, refused(TaskHasSteps), exact},
		"stored, routed":  {RetryTerms{HasMessage: true, OtherQueue: "q"}, exact, exact, refused(TaskOtherQueue), exact},
		"not yet expired": {RetryTerms{HasMessage: true, ExpiresAt: now}, exact, exact, rebuilt, exact},
		"expired":         {RetryTerms{HasMessage: true, ExpiresAt: now.Add(-1)}, refused(TaskExpired), refused(TaskExpired), refused(TaskExpired), rebuilt},
		"changed":         {RetryTerms{HasMessage: true, MayHaveChanged: true}, refused(TaskChangedArguments), refused(TaskChangedArguments), rebuilt, rebuilt},
		"in a chord":      {RetryTerms{HasMessage: true, InChord: true}, refused(TaskInChord), refused(TaskInChord), refused(TaskInChord), rebuilt},
		"not stored":      {RetryTerms{}, refused(TaskNoMessage), rebuilt, rebuilt, rebuilt},
		"step":            {RetryTerms{roleRank: step}, refused(TaskNoMessage), refused(TaskHasSteps), refused(TaskHasSteps), rebuilt},
	} {
		c.terms.IsCelery = true
		alone := c.terms.Method(now, RetryWish{})
		c.terms.HasAgent = true
		got := [...]RetryMethod{alone, c.terms.Method(now, RetryWish{}), c.terms.Method(now, RetryWish{Edited: true}),
			c.terms.Method(now, RetryWish{Rebuild: true})}
		if want := [...]RetryMethod{c.alone, c.plain, c.edited, c.insists}; got != want {
			t.Errorf("%s: %v, want %v", name, got, want)
		}
	}
}
