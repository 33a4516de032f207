package account

import (
	"context"
	"fmt"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/truncate"
	"signalbox/appliance/room"
)

// ssoRefusal is why a user whom the provider knows may not sign in.
type ssoRefusal string

const (
	unverifiedEmail ssoRefusal = "unverified_email"
	missingGroups   ssoRefusal = "missing_groups"
	notAllowed      ssoRefusal = "not_allowed"
	notLinked       ssoRefusal = "not_linked"
	addressTaken    ssoRefusal = "address_taken"
	accountDisabled ssoRefusal = "disabled"
	otherSubject    ssoRefusal = "other_subject"
	notFresh        ssoRefusal = "not_fresh"
)

var refusalTexts = map[ssoRefusal]string{
	unverifiedEmail: "your provider sent no verified email address, which allowed_domains needs. Verify yours there, or ask an admin " +
		"to admit you by allowed_groups or to link your subject to an account",
	missingGroups: "your provider sent no list of groups, so you match none of the allowed domains or groups. Ask an admin to add you " +
		"to one, or to check oidc.groups_claim and oidc.extra_scopes (for a proxy, proxy_auth.groups_header)",
	notAllowed: "you are in none of the allowed domains or groups. Ask an admin to add you to one, or to link your subject to an account",
	notLinked: "an account with your address exists, but is not linked to this sign-in. Sign in to it another way and link it " +
		"under Account, or ask an admin to link it",
	addressTaken: "an account with your address exists, but is not linked to this sign-in, and your provider sent no verified email address. " +
		"Sign in to it another way and link it under Account, or ask an admin to link your subject to it",
	accountDisabled: "this account is disabled. Ask an admin to enable it",
	otherSubject:    "you signed in as somebody else. Use the sign-in that is linked to this account",
	notFresh: "your provider did not confirm a new sign-in with auth_time. Sign out there and try again, or confirm with a " +
		"two-factor code instead, which you can set up under Account",
}

// refuse audits a refusal and explains it. The text also goes to the server's log.
func (s *Service) refuse(ctx context.Context, m ssoMatch, c Claims) error {
	s.SSOFailed(ctx, m.person, c, string(m.refusal))
	text := fmt.Sprintf("%s. Your address is %.255q and your subject is %.255q", refusalTexts[m.refusal], c.Email, c.Subject)
	if c.Groups != nil {
		text += fmt.Sprintf(". Groups received: %q", abridged(c.Groups))
	}
	return fault.New(fault.Forbidden, "%s. Claims received: %q", text, abridged(c.Received))
}

// SSOFailed audits a failed single sign-on, with as much as is known of the user.
func (s *Service) SSOFailed(ctx context.Context, p room.Person, c Claims, reason string) {
	facts := map[string]any{"method": c.Method, "subject": truncate.Bytes(c.Subject, maxSubject), "email": truncate.Bytes(c.Email, maxSubject)}
	if c.Received != nil {
		facts["claims"], facts["email_verified"] = abridged(c.Received), c.EmailVerified
	}
	if c.Groups != nil {
		facts["groups"] = abridged(c.Groups)
	}
	s.p.People.LoginFailed(ctx, p, reason, facts)
}

// abridged bounds a list from the provider, so that two of them fit an audit row even if every byte needs escaping.
func abridged(names []string) []string {
	const maxNames, maxBytes = 40, 120
	out := []string{}
	for _, name := range names[:min(len(names), maxNames)] {
		if len(name) > maxBytes {
			name = truncate.Bytes(name, maxBytes) + "…"
		}
		out = append(out, name)
	}
	if len(names) > maxNames {
		out = append(out, fmt.Sprintf("… and %d more", len(names)-maxNames))
	}
	return out
}
