package retry

import (
	"slices"
	"strings"
	"time"

	"signalbox/appliance/kit/rawjson"
	"signalbox/appliance/kit/redact"
)

// A masked value, a keyword in the place of a position, or a default that was passed hides whether two calls are the same work.

// How often one piece of work is plausibly sent. Arguments that more tasks share do not identify the work.
const (
	maxSends = 5
	// FindResent cannot prove a resend with masked arguments, so this also has to cover an application that resends through an outage.
	maxMaskedSends = 50
)

// doubleClick is how soon after a task's end an equal one may be the same request. Later it is taken for new work.
const doubleClick = time.Minute

// signature is the arguments of a call, each as JSON.
type signature struct {
	positional []string
	named      map[string]string
	values     []string // of both
	isOpaque   bool     // some are text that cannot be read, such as an object's repr
}

// signatureOf takes texts that are inCommonForm.
func signatureOf(args, kwargs string) signature {
	s := signature{named: map[string]string{}}
	s.add(args)
	s.add(kwargs)
	return s
}

func (s *signature) add(text string) {
	doc, err := rawjson.Parse([]byte(text))
	if err != nil {
		if strings.Trim(text, "(){} ") != "" {
			s.addPositional(text)
			s.isOpaque = true
		}
		return
	}
	defer doc.Release()
	switch root := doc.Root(); root.Kind() {
	case rawjson.Array:
		for _, v := range root.Each() {
			s.addPositional(plainValue(v))
		}
	case rawjson.Object:
		for name, v := range root.EachMember() {
			s.named[string(name)] = plainValue(v)
			s.values = append(s.values, s.named[string(name)])
		}
	}
}

func (s *signature) addPositional(value string) {
	s.positional = append(s.positional, value)
	s.values = append(s.values, value)
}

// mayEqual reports whether both could be the same call of one function: they agree wherever they use the same position or name,
// and one has all values of the other.
func (s signature) mayEqual(other signature) bool {
	n := min(len(s.positional), len(other.positional))
	if !slices.Equal(s.positional[:n], other.positional[:n]) {
		return false
	}
	for name, value := range s.named {
		if theirs, ok := other.named[name]; ok && theirs != value {
			return false
		}
	}
	return s.contains(other) || other.contains(s)
}

// contains requires a position for each keyword that only the other uses: notify(user=5) is not notify(group=5).
func (s signature) contains(other signature) bool {
	positions := max(0, len(s.positional)-len(other.positional))
	for name := range other.named {
		if _, ok := s.named[name]; !ok {
			positions--
		}
	}
	return positions >= 0 && !slices.ContainsFunc(other.values, func(v string) bool { return !slices.Contains(s.values, v) })
}

// identifiesWork reports whether that many tasks with these values are probably one piece of work. Beside a masked value, only
// something with a digit can be an id: the address is what tells two mails with one template apart.
func (s signature) identifiesWork(sends int) bool {
	if sends > s.maxSends() {
		return false
	}
	if s.isMasked() {
		return slices.ContainsFunc(s.values, digits.MatchString)
	}
	return slices.ContainsFunc(s.values, func(v string) bool { return v != "null" && v != "true" && v != "false" })
}

func (s signature) maxSends() int {
	if s.isMasked() {
		return maxMaskedSends
	}
	return maxSends
}

// isMasked also knows the asterisks that applications put into argsrepr.
func (s signature) isMasked() bool {
	return slices.ContainsFunc(s.values, func(v string) bool { return strings.Contains(v, redact.MaskPrefix) || strings.Contains(v, "***") })
}

// spelling is the calls whose arguments have the same text.
type spelling struct {
	signature
	calls      []call
	latest     call
	latestLive call
	sends      int // the calls without retries
}

// spellings finds the calls that may equal a given one, without comparing it with all.
type spellings struct {
	byText   map[string]*spelling
	byValue  map[string][]*spelling
	byRarest map[string][]*spelling
	opaque   []*spelling
}

func spellingsOf(calls []call) spellings {
	all := spellings{byText: map[string]*spelling{}, byValue: map[string][]*spelling{}, byRarest: map[string][]*spelling{}}
	for _, c := range calls {
		if len(c.values) == 0 {
			continue
		}
		s := all.byText[c.arguments]
		if s == nil {
			s = &spelling{signature: c.signature}
			all.byText[c.arguments] = s
		}
		s.add(c)
	}
	for _, s := range all.byText {
		for _, v := range s.values {
			all.byValue[v] = append(all.byValue[v], s)
		}
	}
	for _, s := range all.byText {
		v := all.rarest(s.values)
		all.byRarest[v] = append(all.byRarest[v], s)
		if s.isOpaque && s.latestLive.finishedAt.IsZero() {
			all.opaque = append(all.opaque, s)
		}
	}
	return all
}

func (s *spelling) add(c call) {
	s.calls = append(s.calls, c)
	if byArrival(c, s.latest) > 0 {
		s.latest = c
	}
	if c.isLive() && byArrival(c, s.latestLive) > 0 {
		s.latestLive = c
	}
	if !c.isRetry {
		s.sends++
	}
}

func (all spellings) rarest(values []string) string {
	return slices.MinFunc(values, func(a, b string) int { return len(all.byValue[a]) - len(all.byValue[b]) })
}

// like returns the spellings that may equal the call. One that has all of its values has its rarest, and the other way round.
func (all spellings) like(c call) map[*spelling]bool {
	candidates := slices.Clone(all.byValue[all.rarest(c.values)])
	for _, v := range c.values {
		candidates = append(candidates, all.byRarest[v]...)
	}
	found := map[*spelling]bool{}
	for _, s := range candidates {
		if c.mayEqual(s.signature) {
			found[s] = true
		}
	}
	return found
}

// hasEqualSinceOrigin reports whether a task with the same text was sent after the call's origin, and has not failed.
func (all spellings) hasEqualSinceOrigin(c call) bool {
	s := all.byText[c.arguments]
	return s != nil && byArrival(s.latestLive, *c.origin) > 0
}

// resendOf judges a failed call that has no later one with provably equal arguments.
func (all spellings) resendOf(c call) Resend {
	like := all.like(c)
	sends := 0
	for s := range like {
		sends += s.sends
	}
	isIdentified := c.identifiesWork(sends)
	for s := range like {
		if isIdentified && slices.ContainsFunc(s.calls, c.mayBeCoveredBy) {
			return MaybeResent
		}
		isOvertaken := byArrival(s.latestLive, *c.origin) > 0 && !s.latestLive.isRetry
		if !isIdentified && (isOvertaken || c.isMasked() && byArrival(s.latest, c) > 0) {
			return ResendUnknown
		}
	}
	waitsUnread := func(s *spelling) bool { return byArrival(s.latestLive, *c.origin) > 0 && !s.latestLive.isRetry }
	if !c.isOpaque && slices.ContainsFunc(all.opaque, waitsUnread) {
		return ResendUnknown
	}
	return NotResent
}

// mayBeCoveredBy reports whether a task that may be the same work makes a retry of the call doubtful.
func (c call) mayBeCoveredBy(twin call) bool {
	switch {
	case twin.id == c.id, twin.id == c.origin.id:
		return false
	case twin.isCancelled: // the user may have meant the work, or only the duplicate
		return true
	case twin.isVoid:
		return false
	case twin.failed: // of several failures, the last one is retried
		return byArrival(twin, c) > 0
	case twin.isEndless:
		return byArrival(twin, *c.origin) > 0
	}
	return twin.finishedAt.IsZero() || byArrival(twin, *c.origin) > 0 || c.followsClosely(twin)
}

// followsClosely reports whether the other task ended after the call was first sent, or only just before.
func (c call) followsClosely(other call) bool {
	return other.finishedAt.After(c.origin.createdAt.Add(-doubleClick))
}
