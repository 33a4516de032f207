package certs

import (
	"crypto/x509"
	"fmt"
	"slices"
	"time"
)

// Where a certificate comes from.
const (
	SourceFiles     = "files"
	SourceInternal  = "internal"
	SourceACME      = "acme"
	SourceAuthority = "authority" // the own authority itself
)

// State is how one certificate is doing.
type State struct {
	Source   string
	Names    []string      // at least one
	Expires  time.Time     // zero while an order has brought none
	Lifetime time.Duration // from the start of its validity to Expires
	Trouble  string        // sentences for the operator; "" when all is well
}

// lookEvery is the longest sleep between two looks at the time. Timers do not follow a clock that is set.
const lookEvery = time.Hour

// margin is how long before its end a certificate is renewed. It is the rule of autocert and certbot, so it fits files too.
func margin(leaf *x509.Certificate) time.Duration {
	return min(lifetime(leaf)/3, 30*day)
}

func lifetime(leaf *x509.Certificate) time.Duration { return leaf.NotAfter.Sub(leaf.NotBefore) }

func renewAt(leaf *x509.Certificate) time.Time { return leaf.NotAfter.Add(-margin(leaf)) }

func isDue(leaf *x509.Certificate, now time.Time) bool {
	return now.Before(leaf.NotBefore) || !now.Before(renewAt(leaf))
}

// stateOf calls a renewal overdue when a third of the margin has passed: a few failed attempts need no person.
func stateOf(source string, leaf *x509.Certificate, now time.Time, remedy string) State {
	s := State{Source: source, Names: namesOf(leaf), Expires: leaf.NotAfter, Lifetime: lifetime(leaf)}
	if len(s.Names) == 0 {
		s.Names = []string{leaf.Subject.String()}
	}
	if leaf.NotAfter.Sub(now) < margin(leaf)*2/3 {
		s.Trouble = fmt.Sprintf("The certificate for %s %s. %s", s.Names[0], ends(leaf.NotAfter, now), remedy)
	}
	return s
}

func namesOf(leaf *x509.Certificate) []string {
	names := slices.Clone(leaf.DNSNames)
	for _, ip := range leaf.IPAddresses {
		names = append(names, ip.String())
	}
	return names
}

func ends(at, now time.Time) string {
	date := at.UTC().Format(time.DateOnly)
	switch left := at.Sub(now); {
	case left <= 0:
		return "expired on " + date
	case left < 2*day:
		return "expires at " + at.UTC().Format("15:04 UTC") + " on " + date
	default:
		return fmt.Sprintf("expires in %d days, on %s", left/day, date)
	}
}
