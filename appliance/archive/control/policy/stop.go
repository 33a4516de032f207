package policy

import (
	"fmt"

	"github.com/google/uuid"

	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/kit/human"
	"signalbox/store"
)

// Hold says why an evict may not start or purge now. The purge comes days after the policy or batch asked for it, and needs them
// to want it still.
func Hold(tx store.Reader, j *job.Job) (job.Hold, error) {
	asked := j.Request
	if h, err := batch.Hold(tx, j); err != nil || h.Why != "" || asked.Origin.Policy == uuid.Nil {
		return h, err
	}
	policies, err := selectPolicies(tx)
	if err != nil {
		return job.Hold{}, err
	}
	for _, p := range policies {
		switch {
		case p.ID != asked.Origin.Policy:
			continue
		case !p.Enabled:
			return job.Hold{Why: fmt.Sprintf("policy %s is disabled", p.Name), Code: job.PolicyDisabled}, nil
		case p.Rule.GiveUp == nil || p.Rule.Source != asked.Source:
			return job.Hold{Why: fmt.Sprintf("policy %s no longer evicts from this daemon", p.Name), Permanent: true}, nil
		}
		return job.Hold{}, nil
	}
	return job.Hold{Why: "its policy was removed", Permanent: true}, nil
}

// trashNotes tell whoever is about to enable a policy that this also lets the purges of its earlier evicts go ahead.
func trashNotes(tx store.Reader, p *Policy) ([]string, error) {
	if p.Enabled || p.Rule.GiveUp == nil {
		return nil, nil
	}
	n, err := countInTrash(tx, p.ID, p.Rule.Source)
	if err != nil || n == 0 {
		return nil, err
	}
	return []string{"the policy has " + human.Count(n, "source") + " in the trash; once it is enabled, what is overdue stays for another retention period and is then purged"}, nil
}
