package console

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access/account"
	"signalbox/appliance/kit/fault"
	"signalbox/transport/api"
	"signalbox/transport/api/shape"
)

func sessionRoutes() []route {
	return []route{
		show("/sessions", about((*visit).me, sessionsPage)),
		act("/sessions/{id}/end", endSession),
		dialog("/sessions/end-others", endOtherSessionsForm),
	}
}

const sessionsShown = 100

type sessionRow struct {
	shape.SignIn
	Browser         string
	Current, MayEnd bool
}

func sessionsPage(v *visit, me account.Visitor) (_ *page, err error) {
	p := &page{View: "sessions", Title: "Sessions", Tabs: v.accountTabs(), CLI: cli("sessions", "list"), Live: true}
	var all []shape.SignIn
	switch person := v.value("person_id"); {
	case !v.may(http.MethodGet, "/sessions"):
		all, err = v.ownSessions(me)
		p.Lead = "You have " + count(len(all), "active session") + "."
	case person != "":
		err = v.get(apiQuery("/sessions", shape.SessionsQuery{PersonID: shape.UUID(person)}), &all)
		p.Lead, p.CLI = "This user has "+count(len(all), "active session")+".", cli("sessions", "list", "--person", person)
	default:
		err = v.get("/sessions", &all)
		p.Lead = count(len(all), "active session") + " on this server."
	}
	if len(all) > sessionsShown {
		all, p.Lead = all[:sessionsShown], p.Lead+" These are the "+number(sessionsShown)+" most recently used."
	}
	var rows []sessionRow
	for _, n := range all {
		own := n.Kind == string(account.OfPerson) && plain(n.OwnerID) == v.who.ID
		rows = append(rows, sessionRow{n, browserName(n.UserAgent), n.ID == v.session, own || v.may(http.MethodDelete, path("sessions", n.ID))})
		if own && n.ID != v.session {
			p.Actions = []action{{Label: "End my other sessions", URL: v.url("sessions", "end-others"), Icon: "log-out"}}
		}
	}
	// By start, so that rows do not change places under the pointer.
	slices.SortFunc(rows, func(a, b sessionRow) int {
		return cmp.Or(time.Time(a.CreatedAt).Compare(time.Time(b.CreatedAt)), cmp.Compare(a.ID, b.ID))
	})
	p.Data = rows
	return p, err
}

func (v *visit) ownSessions(me account.Visitor) (out []shape.SignIn, err error) {
	all := []account.Session{me.Session}
	if me.Session.Kind == account.OfPerson {
		all, err = v.c.Accounts.Sessions(v.Context(), me.Person.ID)
	}
	for _, n := range all {
		out = append(out, api.ShowSignIn(&n))
	}
	return out, err
}

func endSession(v *visit) (*page, error) {
	ended := done(v.back(v.url("sessions")), "Session ended.")
	if target := path("sessions", v.PathValue("id")); v.may(http.MethodDelete, target) {
		return ended, v.call(http.MethodDelete, target, nil, nil)
	}
	id, err := uuid.Parse(v.PathValue("id"))
	if err != nil {
		return nil, fault.New(fault.NotFound, "session not found")
	}
	me, err := v.me()
	if err != nil {
		return nil, err
	}
	return ended, v.c.Accounts.EndOwnSession(v.origin(), me, id)
}

func endOtherSessionsForm(v *visit) (*form, error) {
	me, err := v.me()
	return &form{Title: "End your other sessions", Verb: "End other sessions", Cancel: v.url("sessions"),
		Text: []string{"This signs you out of every other browser and app. Your API keys keep working."},
		Do: func() (*page, error) {
			e, err := v.c.Accounts.EndOtherSessions(v.origin(), me)
			if err != nil {
				return nil, err
			}
			return v.withSession(done(v.url("sessions"), "Your other sessions have ended."), e), nil
		}}, err
}

// browserName shortens a User-Agent to what people recognise. The order matters: browsers also claim to be their ancestors.
func browserName(userAgent string) string {
	first := func(marks ...string) string {
		for _, m := range marks {
			if mark, name, _ := strings.Cut(m, "="); strings.Contains(userAgent, mark) {
				return cmp.Or(name, mark)
			}
		}
		return ""
	}
	browser := first("Edg=Edge", "OPR/=Opera", "Firefox", "FxiOS=Firefox", "Chrome", "CriOS=Chrome", "Safari")
	system := first("Android", "iPhone", "iPad", "Windows", "Mac OS=macOS", "CrOS=ChromeOS", "Linux")
	if browser == "" || system == "" {
		return cmp.Or(clip(40, userAgent), "Unknown client")
	}
	return browser + " on " + system
}
