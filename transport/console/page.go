package console

import (
	"bytes"
	"cmp"
	"html/template"
	"net/http"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/transport"
	"signalbox/transport/console/live"
)

// page is an answer: a view with its data, or a redirect.
type page struct {
	View string // view/NAME.html, which gets Data
	Data any

	Title   string
	State   string   // a badge beside the title
	Lead    string   // the answer to the page's question, in one sentence
	Crumbs  []link   // the pages above this one
	Tabs    []link   // its siblings
	Actions []action // buttons beside the title
	CLI     string   // the command that shows the same

	Live bool // kept up to date by a stream
	// HasFileNames turns folderNames off, since a file may have such a name.
	HasFileNames bool
	Bare         bool     // a card without navigation, as for strangers
	Assets       []string // scripts and style sheets of this page alone, by their path in asset/
	Status       int      // 0 is 200

	cookie   *http.Cookie // of a new session; a form that is sent twice gets it both times
	redirect string
	notice   *notice // shown once, after the redirect

	// download sends a file instead of a view. It runs for each sending of a form, and outside the time limit of an act.
	download func(*visit) error
}

type link struct {
	Label, URL, Icon string
	Current          bool
}

// action is a button. It opens the dialog at URL, unless Post or Link says otherwise.
type action struct {
	Label, URL, Icon string
	Post             bool   // URL is an act
	Link             bool   // URL is a page
	Tone             string // "primary", "danger" or none
}

// notice says what an action did.
type notice struct {
	Text string
	Undo string // URL of the act that takes it back
}

func goTo(url string) *page { return &page{redirect: url} }

// done leads to a page and says there what was done.
func done(url, text string) *page { return &page{redirect: url, notice: &notice{Text: text}} }

// withUndo offers the act that takes back what was done.
func (p *page) withUndo(url string) *page {
	p.notice.Undo = url
	return p
}

var errorTitles = map[int]string{
	http.StatusUnauthorized:        "You are not signed in",
	http.StatusForbidden:           "Not allowed",
	http.StatusNotFound:            "Not found",
	http.StatusInternalServerError: "Something went wrong",
}

func (v *visit) errorPage(err error) *page {
	status := transport.ClassOf(err).Status
	data := struct{ Back, Request string }{Back: v.back(v.url())}
	if status == http.StatusInternalServerError && v.Context().Err() == nil {
		data.Request = transport.RequestID(v.Context())
		v.c.Log.Error().Err(err).Str("request", data.Request).Str("route", v.Pattern).Msg("page failed")
	}
	return &page{View: "error", Data: data, Status: status, Title: cmp.Or(errorTitles[status], "That did not work"),
		Lead: sentence(fault.Message(err))}
}

// frame is what the layout gets.
type frame struct {
	*page
	Body      template.HTML
	Nav       navigation
	Notice    *notice
	Here      string // with its query
	RequestID string // of the page's buttons

	Project       string // its slug
	Now           int64  // milliseconds
	Digest, Build string // of a live page, for its stream
}

// dialogHeader names the <dialog> that an answer is for. The answer has it too, unlike the error page of a proxy.
const dialogHeader = "Console-Dialog"

// answer sends what a handler returned.
func (v *visit) answer(p *page, err error) {
	if err == nil && p != nil && p.download != nil {
		p, err = nil, p.download(v)
	}
	if err != nil {
		p = v.errorPage(err)
	}
	if p == nil {
		return
	}
	inDialog := v.Header.Get(dialogHeader)
	if inDialog != "" {
		v.w.Header().Set(dialogHeader, inDialog)
	}
	if inDialog == "dialog" && v.Method == http.MethodGet && len(p.Assets) > 0 { // only a page of its own loads them
		p = goTo(withQuery(v.here(), v.URL.Query()))
	}
	if p.cookie != nil {
		http.SetCookie(v.w, p.cookie)
	}
	if p.redirect != "" {
		if p.notice != nil {
			v.c.recent.tell(v.session, p.notice)
		}
		v.w.Header().Set("Location", p.redirect)
		if inDialog != "" { // the script follows it; fetch would do so unseen
			v.w.WriteHeader(http.StatusNoContent)
		} else {
			v.w.WriteHeader(http.StatusSeeOther)
		}
		return
	}
	text, renderErr := v.renderAnswer(p)
	switch {
	case renderErr == nil:
		v.send(cmp.Or(p.Status, http.StatusOK), text)
	case err == nil:
		v.answer(nil, renderErr)
	default:
		transport.WriteError(v.w, v.Request, renderErr)
	}
}

// renderAnswer makes a whole page, or as much of it as a script has asked for.
func (v *visit) renderAnswer(p *page) ([]byte, error) {
	if v.Header.Get(dialogHeader) != "" {
		return v.render("dialog", frame{page: p})
	}
	content, err := v.render("content", frame{page: p})
	if err != nil || v.scripted {
		return content, err
	}
	use := v.usage()
	f := frame{page: p, Body: template.HTML(content), Nav: v.navigation(use), Notice: v.c.recent.visit(v.session, v.project.Slug),
		Here: withQuery(v.here(), v.URL.Query()), RequestID: uuid.NewString(), Project: v.project.Slug, Now: v.c.Clock.Now().UnixMilli()}
	if p.Live && v.Method == http.MethodGet {
		followed, err := v.withCounts(content, use)
		if err != nil {
			return nil, err
		}
		f.Digest, f.Build = live.Digest(followed), v.c.build()
	}
	var buf bytes.Buffer
	err = v.c.views().ExecuteTemplate(&buf, "layout.html", f)
	return withoutControls(buf.Bytes()), err
}

// render puts the page's view into a template around it: "content" or "dialog".
func (v *visit) render(around string, f frame) ([]byte, error) {
	var buf bytes.Buffer
	if err := v.c.views().ExecuteTemplate(&buf, f.View+".html", f.Data); err != nil {
		return nil, err
	}
	var names folderNames
	if v.namesFolders && !f.HasFileNames {
		names = v.folderNames()
	}
	f.Body, f.Title = template.HTML(buf.String()), names.inText(f.Title)
	buf.Reset()
	err := v.c.views().ExecuteTemplate(&buf, around, f)
	return withoutControls(names.inHTML(buf.Bytes())), err
}

// send writes HTML. Answers to forms are not compressed: they may show a new secret beside text that somebody else chose.
func (v *visit) send(status int, text []byte) {
	v.w.Header().Set("Content-Type", "text/html; charset=utf-8")
	if v.Method == http.MethodGet && chooseGzip(v.w, v.Request) {
		text = compress(text)
	}
	v.w.WriteHeader(status)
	_, _ = v.w.Write(text) // the browser has gone
}
