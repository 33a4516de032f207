package console

import (
	"cmp"
	"encoding/json"
	"html"
	"html/template"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"signalbox/appliance/room"
	"signalbox/transport/api/shape"
)

// How many messages a page has, a piece that its script asks for, and how many characters of one come before it is unfolded.
const (
	messagesShown  = 50
	messagesInLoad = 100
	previewLength  = 6000
)

// A message with more lines or characters than this is folded.
const (
	foldLines  = 30
	foldLength = 3000
)

// roomLog is a piece of a room's log, or of one thread.
type roomLog struct {
	Messages  []roomMessage
	Earlier   bool  // there may be messages before these
	Through   int64 // nothing is missing from the first of them up to this position
	Head      int64
	Epoch     string
	Revision  int64
	Thread    string
	Root      shape.Thread   // of that thread
	Folds     bool           // replies are shown only in their threads
	Summaries []foldedThread // for the script, which updates the first messages that the page has

	threads []shape.Thread
}

type roomMessage struct {
	shape.Item
	messageRights
	Revised  bool // it replaces a message that the page may have
	Initial  string
	Text     template.HTML
	Folded   bool
	Partial  bool // Text is only the beginning
	Files    []roomFile
	Card     *proposalCard
	Lines    []orderLine
	Asks     *questionCard
	Root     *shape.Thread // of a reply in a direct chat
	Replies  *foldedThread
	Own      bool
	ForMe    bool
	MayReply bool
}

// foldedThread is what a room shows of the replies to a message.
type foldedThread struct{ shape.Thread }

// AnswerText is the agent's first answer.
func (t foldedThread) AnswerText() template.HTML { return markdown(t.Answer.Body) }

// IsAnswerLong reports whether only the top of the answer fits.
func (t foldedThread) IsAnswerLong() bool { return strings.Count(t.Answer.Body, "\n") >= foldLines }

// IsAnswerWhole reports whether the room shows all of the answer.
func (t foldedThread) IsAnswerWhole() bool {
	return t.Answer != nil && t.Answer.Whole && !t.IsAnswerLong()
}

// HasOnlyAnswer reports whether the newest reply is the answer, which needs no excerpt.
func (t foldedThread) HasOnlyAnswer() bool { return t.Answer != nil && t.Replies == 1 }

type roomFile struct {
	room.Attachment
	URL     string `json:"-"` // "" for a visitor who is not in the room
	Picture bool   `json:"-"`
}

// logPiece answers the page's script; with "wait" only once there is something new.
func logPiece(v *visit, r shape.RoomDetail) (*page, error) {
	var wait shape.WaitQuery
	if err := v.readQuery(&wait, "wait"); err != nil {
		return nil, err
	}
	q := shape.MessagesQuery{Limit: messagesInLoad, Wait: int64(wait.Wait)}
	if err := v.readQuery(&q, "thread", "folded", "before", "after", "revised_after"); err != nil {
		return nil, err
	}
	if v.value("all") != "" { // one request feeds both panes; "thread" then only says where buttons lead back to
		q.Thread = ""
	}
	log, err := v.roomLog(r, q)
	for _, t := range log.threads {
		log.Summaries = append(log.Summaries, foldedThread{t})
	}
	return &page{View: "room-log", Data: log, Title: r.Name}, err
}

// roomLog reads a piece; with "whole" in the address, one message at its full length.
func (v *visit) roomLog(r shape.RoomDetail, q shape.MessagesQuery) (roomLog, error) {
	whole := v.value("whole") != ""
	if whole {
		q.Limit = 1
	}
	var p shape.ItemPage
	thread, forward := q.Thread, q.After != nil
	if err := v.get(apiQuery(v.roomAPI("messages"), q), &p); err != nil {
		return roomLog{}, err
	}
	log := roomLog{Earlier: p.More || forward && *q.After != 0, Through: p.Head, Head: p.Head, Epoch: p.Epoch,
		Revision: p.Revision, Thread: string(thread), Folds: foldsThreads(r), threads: p.Threads}
	if n := len(p.Items); n > 0 && forward && p.More {
		log.Through = p.Items[n-1].Position
	} else if q.Before != nil {
		log.Through = min(*q.Before-1, p.Head)
	}
	threads := map[string]*shape.Thread{}
	for i := range p.Threads {
		threads[p.Threads[i].ID] = &p.Threads[i]
	}
	if thread != "" && len(p.Items) > 0 { // the address may name any message of the thread
		log.Thread = cmp.Or(plain(p.Items[0].ThreadID), p.Items[0].ID)
		log.Root = *cmp.Or(threads[log.Thread], &shape.Thread{Position: p.Items[0].Position})
	}
	mayReply := v.maySay(r)
	mayWrite := v.may(http.MethodPost, v.roomAPI("messages"))
	for n, item := range slices.Concat(p.Items, p.Revised) {
		text := item.Body
		if !whole {
			text = clip(previewLength, text)
		}
		m := roomMessage{Item: item, Initial: strings.ToUpper(strings.TrimSuffix(clip(1, item.Sender.Name), "…")), Text: asTyped(text),
			Partial: text != item.Body, Own: item.Sender.ID == r.You.PersonID, MayReply: mayReply && thread == ""}
		if item.Automatic {
			m.Text = asNotice(text)
		} else if item.Kind == string(room.ItemMessage) {
			m.Text = markdown(text)
		}
		if m.Revised = n >= len(p.Items); mayWrite {
			m.messageRights = rightsTo(item, r)
		}
		m.Folded = strings.Count(text, "\n") >= foldLines || utf8.RuneCountInString(text) > foldLength
		m.ForMe = !m.Own && room.ReadMentions(item.Body).Person(r.You.Name)
		switch {
		case !log.Folds:
			m.Root = threads[plain(item.ThreadID)]
		case thread == "" && threads[item.ID] != nil:
			m.Replies = &foldedThread{*threads[item.ID]}
		}
		if item.Sender.Kind == string(room.KindPlatform) && item.OnBehalfOf == nil {
			m.fromServer(text)
		}
		m.Asks = v.questionCard(item)
		if m.Card = v.proposalCard(item); m.Card != nil {
			m.Folded, m.Partial = false, false
		}
		for _, o := range item.Orders {
			m.Lines = append(m.Lines, v.orderLine(o))
		}
		if err := json.Unmarshal(item.Attachments, &m.Files); err != nil {
			return log, err
		}
		for i := range m.Files {
			if f := &m.Files[i]; r.You.Member {
				f.URL, f.Picture = query(v.roomURL("media"), "mxc", f.Media), browserPictures[f.Mimetype]
			}
		}
		log.Messages = append(log.Messages, m)
	}
	return log, nil
}

var (
	blockEnd = regexp.MustCompile(`<br ?/?>|</(p|li|pre|t[dh])>`)
	anyTag   = regexp.MustCompile(`<[^>]*>`)
)

// excerpt is the beginning of a message as one line of plain text, which templates escape.
func excerpt(body string) string {
	spaced := blockEnd.ReplaceAllString(string(markdown(body)), " ")
	text := html.UnescapeString(anyTag.ReplaceAllString(spaced, ""))
	return clip(120, strings.Join(strings.Fields(text), " "))
}

// browserPictures are the kinds of file that every browser draws, and that hold no script.
var browserPictures = map[string]bool{"image/png": true, "image/jpeg": true, "image/gif": true, "image/webp": true, "image/avif": true}
