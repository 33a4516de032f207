package notify

import (
	"cmp"
	"time"

	"github.com/google/uuid"

	"signalbox/store"
)

// Versions without the ledger kept no record of most cases that they had reported. So the first start after them looks in the
// delivery history, and sums up what it does not find there.

// upgradeMargin is added to the grace period, so that every case from before has become due when they are summed up.
const upgradeMargin = 30 * time.Second

func (r *round) isFromBefore(c *Case) bool { return c.Carried && c.Since.Before(r.ledger.upgradedAt) }

func (r *round) upgradeSettled() bool { return r.elapsed-r.started >= r.opts.Grace+upgradeMargin }

// takeOverOldCases enters the cases that an earlier version has reported.
func (o *outlet) takeOverOldCases() {
	if o.ledger.upgradedAt.IsZero() {
		return
	}
	// An earlier version reported a subject once, so a second cause with the same subject was not sent.
	type subject struct {
		condition string
		id        uuid.UUID
	}
	firstGroup := map[subject]string{}
	incidents := map[string]uuid.UUID{}
	for _, c := range o.cases.ordered {
		if !o.isFromBefore(c) || c.Over {
			continue
		}
		key, group := subject{c.Condition, c.ID}, c.Key
		if c.SharesCause {
			group = c.Group
		}
		firstGroup[key] = cmp.Or(firstGroup[key], group)
		if o.entries[c.CaseID] != nil || !o.route(c).exists() || firstGroup[key] != group || !o.wasReported(c) {
			continue
		}
		incidents[group] = cmp.Or(incidents[group], mustID())
		e := o.opened(c, incidents[group])
		o.entries[c.CaseID] = e
		o.put(e)
	}
}

// wasReported errs towards silence for automation and for rules for one trigger, which have no summary to put a repetition in.
func (o *outlet) wasReported(c *Case) (sent bool) {
	if o.channel == nil || len(o.route(c).own) > 0 && o.now.Sub(c.Since) > endedKept {
		return true
	}
	err := o.view(func(tx store.Reader) (err error) {
		sent, err = wasSent(tx, o.no, c, o.ledger.upgradedAt)
		return err
	})
	o.err = cmp.Or(o.err, err)
	return sent
}

func (r *round) finishUpgrade() {
	if r.ledger.upgradedAt.IsZero() || !r.upgradeSettled() || r.err != nil {
		return
	}
	r.steps = append(r.steps, func(tx *store.Tx) error {
		tx.AfterCommit(func() { r.ledger.upgradedAt = time.Time{} })
		return deleteUpgrade(tx)
	})
}
