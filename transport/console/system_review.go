package console

import "net/http"

const (
	lostChangesConcern = "trouble-lost_changes"
	reviewAccessPath   = "/db/review"
)

func reviewAccessForm(v *visit) (*form, error) {
	if err := v.need(http.MethodPost, reviewAccessPath); err != nil {
		return nil, err
	}
	return &form{Title: "Review access", Verb: "I have reviewed access", Cancel: v.url("system"), CLI: cli("db", "review"),
		Text: []string{"When the database loses changes, revoked access may work again and deleted messages may be back.",
			"Check the users, API keys, sessions, agents, room agents and the members of private rooms. Repeat what was undone, and then confirm."},
		Do: v.sending(http.MethodPost, reviewAccessPath, done(v.url("system"), "Recorded that access was reviewed.")),
	}, nil
}
