package notify

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/condition"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/pattern"
	"signalbox/appliance/trigger"
	"signalbox/store"
)

// DefaultRuleName is that of the rule which comes with a project's first channel.
const DefaultRuleName = "default-alerts"

// Bounds and default of a rule's group time.
const (
	MinGroup     = 10 * time.Second
	MaxGroup     = 24 * time.Hour
	DefaultGroup = 5 * time.Minute
)

const (
	maxPattern      = 200
	maxRuleChannels = 20
)

// RulePatch changes some fields of a rule.
type RulePatch struct {
	Name      access.Change[string]
	Trigger   access.Change[Trigger]
	Pattern   access.Change[string]
	Group     access.Change[time.Duration]
	IsEnabled access.Change[bool]
	Channels  access.Change[[]uuid.UUID]
	Excluded  access.Change[[]ExcludedProject]
	TakeOver  bool // also the channels that have lost their owner
}

// change sets a field if the patch has it, and adds its name to the changed ones.
func change[T any](fields *[]string, name string, c access.Change[T], field *T) {
	if c.Set {
		*field, *fields = c.To, append(*fields, name)
	}
}

func (p *RulePatch) apply(r *Rule) (fields []string) {
	change(&fields, "name", p.Name, &r.Name)
	change(&fields, "trigger", p.Trigger, &r.Trigger)
	if r.Trigger != NeedsAttention { // another trigger has no use for the former ones
		r.Excluded = nil
	}
	change(&fields, "excluded_projects", p.Excluded, &r.Excluded)
	change(&fields, "pattern", p.Pattern, &r.Pattern)
	change(&fields, "group_seconds", p.Group, &r.Group)
	change(&fields, "is_enabled", p.IsEnabled, &r.IsEnabled)
	change(&fields, "channels", p.Channels, &r.Channels)
	if p.TakeOver {
		fields = append(fields, "owner")
	}
	return fields
}

func (r *Rule) validate() error {
	if err := checkName(r.Name); err != nil {
		return err
	}
	t, err := trigger.Parse(string(r.Trigger))
	if err != nil {
		return err
	}
	r.Trigger = Trigger(t.Name)
	if utf8.RuneCountInString(r.Pattern) > maxPattern || !utf8.ValidString(r.Pattern) ||
		strings.ContainsFunc(r.Pattern, unicode.IsControl) {
		return fault.Field("pattern", "must have at most %d characters, without control characters", maxPattern)
	}
	if r.Group < MinGroup || r.Group > MaxGroup || r.Group%time.Second != 0 {
		return fault.Field("group_seconds", "must be %d..%d", int(MinGroup/time.Second), int(MaxGroup/time.Second))
	}
	if len(r.Excluded) > 0 && r.Trigger != NeedsAttention {
		return fault.Field("excluded_projects", "is allowed only with the trigger needs_attention")
	}
	return nil
}

// checkPattern refuses a pattern that fits none of the names that a trigger can ever have, where these are known.
func (r *Rule) checkPattern() error {
	var names []string
	switch r.Trigger {
	case SystemTrouble:
		names = condition.Patterns()
	case "job_failed", "job_held":
		names = []string{"transfer", "adopt", "evict"}
	case NeedsAttention:
		if r.Pattern != "" {
			return fault.Field("pattern", "must be empty for needs_attention, which covers everything")
		}
	case "daemon_offline", "route_broken":
		if strings.Trim(r.Pattern, "0123456789abcdef-*?") != "" ||
			r.Pattern != "" && !strings.Contains(r.Pattern, "*") && len(r.Pattern) != len(uuid.Nil.String()) {
			return fault.Field("pattern", "must fit an id, such as 3f2b8c1e*: projects are not told the names of the archive")
		}
	}
	if names == nil || slices.ContainsFunc(names, func(name string) bool { return pattern.Matches(r.Pattern, name) }) {
		return nil
	}
	return fault.Field("pattern", "must fit one of %s", strings.Join(names, ", "))
}

// checkChannels makes the list of channels one without repeats and refuses what is no channel of the project.
func checkChannels(tx *store.Tx, r *Rule) error {
	if len(r.Channels) < 1 || len(r.Channels) > maxRuleChannels {
		return fault.Field("channels", "must have 1..%d channels", maxRuleChannels)
	}
	slices.SortFunc(r.Channels, func(a, b uuid.UUID) int { return strings.Compare(a.String(), b.String()) })
	r.Channels = slices.Compact(r.Channels)
	for _, id := range r.Channels {
		if _, err := selectChannel(tx, r.ProjectNo, id); fault.Is(err, fault.NotFound) {
			return fault.Field("channels", "%s is no channel of this project", id)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// SavedRule is a rule that was created or changed.
type SavedRule struct {
	Rule
	ReplacedDefault bool
}

// CreateRule makes a rule of the fields that r has; a zero Group is five minutes. Invalid for a bad field, Conflict for a
// taken name or too many rules.
func (s *Service) CreateRule(ctx context.Context, who access.Principal, projectNo int64, r Rule) (saved SavedRule, err error) {
	r.ProjectNo, r.Channels = projectNo, slices.Clone(r.Channels)
	r.Group = cmp.Or(r.Group, DefaultGroup)
	if err := r.validate(); err != nil {
		return saved, err
	}
	if err := r.checkPattern(); err != nil {
		return saved, err
	}
	saved.Rule = r
	err = s.st.Update(ctx, "create notification rule", func(tx *store.Tx) error { return s.addRule(tx, who, &saved, false) })
	return saved, err
}

func (s *Service) addRule(tx *store.Tx, who access.Principal, r *SavedRule, isDefault bool) error {
	all, err := listRules(tx, r.ProjectNo)
	if err != nil {
		return err
	}
	if len(all) >= maxRules {
		return fault.New(fault.Conflict, "a project has at most %d notification rules", maxRules)
	}
	if err := checkChannels(tx, &r.Rule); err != nil {
		return err
	}
	if err := s.mayRouteRule(tx, who, &r.Rule); err != nil {
		return err
	}
	r.ID, r.MadeBy, r.CreatedAt, r.UpdatedAt = uuid.New(), who.ID, tx.Now(), tx.Now()
	if err := insertRule(tx, r.Rule, isDefault); err != nil {
		return taken(err, "rule", r.Name)
	}
	return s.activate(tx, who, r, "notification.rule.created", map[string]any{"name": r.Name,
		"trigger": r.Trigger, "pattern": r.Pattern, "group_seconds": int(r.Group / time.Second), "channels": r.Channels})
}

// addDefaultRule sends a new channel everything that needs attention, unless the project has rules already.
func (s *Service) addDefaultRule(tx *store.Tx, who access.Principal, m *Made) error {
	all, err := listRules(tx, m.Channel.ProjectNo)
	if err != nil || len(all) > 0 {
		return err
	}
	r := SavedRule{Rule: Rule{ProjectNo: m.Channel.ProjectNo, Name: DefaultRuleName, Trigger: NeedsAttention, Group: DefaultGroup,
		IsEnabled: true, Channels: []uuid.UUID{m.Channel.ID}}}
	m.Rule = &r.Rule
	return s.addRule(tx, who, &r, true)
}

// activate puts a stored rule into effect. A needs_attention rule replaces the default rule of its channel, which would
// otherwise go on sending the projects that this one excludes.
func (s *Service) activate(tx *store.Tx, who access.Principal, r *SavedRule, action string, metadata map[string]any) (err error) {
	if r.ReplacedDefault, err = deleteReplacedDefault(tx, r.ID); err != nil {
		return err
	}
	if r.ReplacedDefault {
		metadata["replaced"] = DefaultRuleName
	}
	tx.Hint(s.ledger.changed)
	if err := r.noteCoverage(tx); err != nil {
		return err
	}
	return s.record(tx, who, action, r.ProjectNo, "notification_rule", r.ID, metadata)
}

// UpdateRule changes a rule. Errors as of CreateRule, and NotFound.
func (s *Service) UpdateRule(ctx context.Context, who access.Principal, projectNo int64, id uuid.UUID, p RulePatch) (r SavedRule, err error) {
	err = s.st.Update(ctx, "change notification rule", func(tx *store.Tx) error {
		if r.Rule, err = selectRule(tx, projectNo, id); err != nil {
			return fault.Named(err, "notification rule")
		}
		former := r.Excluded
		fields := p.apply(&r.Rule)
		if len(fields) == 0 {
			return nil
		}
		if err := r.validate(); err != nil {
			return err
		}
		if p.Pattern.Set || p.Trigger.Set { // a rule of before this check can still be turned off
			if err := r.checkPattern(); err != nil {
				return err
			}
		}
		if p.Excluded.Set && r.Trigger == NeedsAttention {
			r.keepHiddenExclusions(who, former)
		}
		if p.Channels.Set {
			r.Channels = slices.Clone(r.Channels)
			if err := checkChannels(tx, &r.Rule); err != nil {
				return err
			}
		}
		if onlyDisables := len(fields) == 1 && p.IsEnabled.Set && !r.IsEnabled; !onlyDisables {
			if err := s.mayRouteRule(tx, who, &r.Rule); err != nil {
				return err
			}
		}
		isEdit := len(fields) > 1 || !p.IsEnabled.Set // a pause must not change what the rule covers
		if isEdit {
			r.MadeBy = who.ID
		}
		if p.TakeOver {
			if err := s.takeOverChannels(tx, who, &r.Rule); err != nil {
				return err
			}
		}
		r.UpdatedAt = tx.Now()
		if err := updateRule(tx, r.Rule, isEdit); err != nil {
			return taken(err, "rule", r.Name)
		}
		return s.activate(tx, who, &r, "notification.rule.updated", map[string]any{"name": r.Name, "fields": fields})
	})
	return r, err
}

// DeleteRule removes a rule. Its messages stay.
func (s *Service) DeleteRule(ctx context.Context, who access.Principal, projectNo int64, id uuid.UUID) error {
	return s.st.Update(ctx, "delete notification rule", func(tx *store.Tx) error {
		r, err := selectRule(tx, projectNo, id)
		if err != nil {
			return fault.Named(err, "notification rule")
		}
		if err := deleteRule(tx, r.No); err != nil {
			return err
		}
		tx.Hint(s.ledger.changed)
		return s.record(tx, who, "notification.rule.deleted", projectNo, "notification_rule", id, map[string]any{"name": r.Name})
	})
}

// Rules lists the rules of a project by name.
func (s *Service) Rules(ctx context.Context, projectNo int64) (out []Rule, err error) {
	err = s.st.View(ctx, func(tx store.Reader) (err error) {
		out, err = listRules(tx, projectNo)
		for i := 0; err == nil && i < len(out); i++ {
			err = out[i].noteCoverage(tx)
		}
		return err
	})
	return out, err
}

func (r *Rule) noteCoverage(tx store.Reader) error {
	if r.Trigger != NeedsAttention {
		return nil
	}
	covers, err := coversServer(tx, r)
	r.CoversServer = &covers
	return err
}
