package notify

import (
	"context"
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/attention/condition"
	"signalbox/appliance/kit/human"
	"signalbox/store"
)

// noteOutage records that a catch-all owes an all-clear. Until that is sent, another outage of the same subject is no news.
func noteOutage(tx *store.Tx, ruleNo int64, o *Occurrence) (isNews bool, err error) {
	row := condition.Named(string(o.Trigger))
	if sqlOutageSubject[row] == "" || o.Links[row.Of+"_id"] == "" {
		return true, nil
	}
	return putReport(tx, reportKey{ruleNo, row.Name, o.Links[row.Of+"_id"]}, "")
}

// SendAllClears tells the catch-alls which of their outages are over. It reports whether some all-clear has yet to be sent.
func (s *Service) SendAllClears(ctx context.Context) (pending bool, err error) {
	if len(s.index.current()[indexKey{0, NeedsAttention}]) == 0 {
		return false, nil
	}
	var due []change
	find := func(tx store.Reader) (err error) {
		due, pending, err = s.endedOutages(tx)
		return err
	}
	err = s.st.View(ctx, find)
	if err == nil && len(due) > 0 {
		write, cancel := context.WithTimeout(ctx, troubleWrite)
		defer cancel()
		err = s.st.Update(write, "report recoveries", func(tx *store.Tx) error {
			err := find(tx) // a subject may have failed again since the snapshot
			for i := 0; err == nil && i < len(due); i++ {
				err = s.apply(tx, &due[i])
			}
			return err
		})
	}
	return pending || err != nil, err
}

func (s *Service) endedOutages(tx store.Reader) (due []change, pending bool, err error) {
	catchAlls := s.index.current()[indexKey{0, NeedsAttention}]
	all, err := selectReports(tx)
	for k, r := range all {
		row := condition.Named(k.condition)
		if sqlOutageSubject[row] == "" {
			continue
		}
		subject, exists, err := selectOutageSubject(tx, row, k.key)
		if err != nil {
			return nil, false, err
		}
		i := slices.IndexFunc(catchAlls, func(rule IndexRow) bool { return rule.RuleNo == k.ruleNo })
		switch {
		case !exists || i < 0:
			due = append(due, change{reportKey: k, ends: true})
		case !subject.isBack:
		case tx.Now().Sub(r.at).Abs() < catchAlls[i].Group:
			pending = true
		default:
			o := subject.allClear(row)
			o.At = tx.Now()
			due = append(due, change{reportKey: k, ends: true, rule: catchAlls[i], message: &o})
		}
	}
	return due, pending, err
}

// An outageSubject is an agent, a broker or a daemon.
type outageSubject struct {
	id        uuid.UUID
	projectNo int64
	name      string
	isBack    bool
}

func (x outageSubject) allClear(row *condition.Condition) Occurrence {
	o := About(row, x.id)
	o.Trigger, o.ProjectNo, o.Detail = Resolved, x.projectNo, ""
	if row.Scope == condition.Archive {
		o.Label, o.Title = x.name, "archive daemon "+human.ShortID(x.id.String())+" is back"
	} else {
		o.Name, o.Title = x.name, row.Of+" "+x.name+" is back"
	}
	return o
}
