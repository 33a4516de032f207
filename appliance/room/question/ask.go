package question

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/appliance/room/timeline"
	"signalbox/store"
)

// Limits of a question.
const (
	DefaultLifetime = 24 * time.Hour
	MaxLifetime     = 7 * 24 * time.Hour

	maxText = 500 // characters
	maxOpen = 20  // of one agent in one room
)

// Request is what an agent asks.
type Request struct {
	Text, Detail string
	ThreadID     string // "": the thread of the run, else a new one
	Lifetime     time.Duration
}

func (r Request) check() error {
	switch {
	case strings.TrimSpace(r.Text) == "" || utf8.RuneCountInString(r.Text) > maxText:
		return fault.Field("question", "must be 1 to %d characters; put the rest in detail", maxText)
	case r.Lifetime < time.Second || r.Lifetime > MaxLifetime:
		return fault.Field("expires_in_seconds", "must be from 1 to %.0f", MaxLifetime.Seconds())
	}
	return nil
}

// Ask posts a card. While the same question of the same order is open it returns that one, so that asking is safe to repeat.
func (s *Service) Ask(ctx context.Context, by room.Agent, in room.Ref, r Request) (q Question, err error) {
	if err := r.check(); err != nil {
		return q, err
	}
	if r.ThreadID == "" && by.Run != nil {
		r.ThreadID = by.Run.ThreadID.String()
	}
	digest := sha256.Sum256([]byte(r.Text + "\x00" + r.Detail))
	quote, masked := s.quote(r)
	err = s.Store.Update(ctx, "ask question", func(tx *store.Tx) (err error) {
		q = Question{Room: in, AgentName: by.Name, agentNo: by.No, State: Pending, ExpiresAt: tx.Now().Add(r.Lifetime),
			inRun: by.Run != nil, digest: hex.EncodeToString(digest[:]), epoch: s.Epoch}
		if q.ThreadID, q.orderID, err = s.Timeline.PlaceQuestion(tx, by, in.ID, r.ThreadID); err != nil {
			return err
		}
		open, err := selectOpenOf(tx, by.No, in.No)
		if err != nil {
			return err
		}
		for _, other := range open {
			if err := s.settle(ctx, tx, &other); err != nil {
				return err
			}
			if other.isOpen() && other.digest == q.digest && other.ThreadID == q.ThreadID && other.orderID == q.orderID && other.inRun == q.inRun {
				q = other
				return nil
			}
		}
		if len(open) >= maxOpen {
			return fault.New(fault.Conflict, "you have %d open questions in this room: wait until some are answered or expire", maxOpen)
		}
		if err := s.post(tx, &q, by, r.ThreadID, quote, masked); err != nil {
			return err
		}
		return s.record(ctx, tx, &q, by.ID, "question.asked", map[string]any{"detail_bytes": len(r.Detail)})
	})
	return q, err
}

// quote is the agent's text as its card shows it. Characters that could hide or reorder text are spelled out.
func (s *Service) quote(r Request) (quote string, masked bool) {
	var b strings.Builder
	for _, c := range strings.TrimRight(r.Text+"\n\n"+r.Detail, "\n") {
		if c != '\n' && c != '\t' && unicode.In(c, unicode.Cc, unicode.Bidi_Control) {
			b.WriteString(strings.Trim(strconv.QuoteRuneToASCII(c), "'"))
		} else {
			b.WriteRune(c)
		}
	}
	quote = s.Redactor.Text(b.String())
	return quote, quote != b.String()
}

func (s *Service) post(tx *store.Tx, q *Question, by room.Agent, threadID, quote string, masked bool) error {
	approvers, err := approversIn(tx, q)
	if err != nil {
		return err
	}
	if len(approvers) == 0 {
		return fault.New(fault.Conflict, "none of the approvers of %s can read this room; its owner can invite one, or name others with "+
			"`signalbox roomagents approvers %[1]s`", by.Name)
	}
	if q.Code, err = newCode(tx, q.Room.No); err != nil {
		return err
	}
	headline := fmt.Sprintf("%s asks for approval. Type `!approve %s` or `!reject %[2]s`. %s can answer until %s.", by.Name, q.Code,
		names(approvers), q.ExpiresAt.UTC().Format("2006-01-02 15:04 MST"))
	if o, err := timeline.OrderByID(tx, q.orderID); err == nil && o.Requester.Kind == room.KindPerson {
		headline += " It works for " + codeSpan(o.Requester.Name) + "."
	} else if store.NoRowIsZero(err) != nil {
		return err
	}
	if masked {
		headline += "\n\nParts that look like secrets are masked."
	}
	card, err := s.Timeline.PostCard(tx, by.Actor(), threadID,
		timeline.Notification{RoomID: q.Room.ID, Headline: headline, Quote: quote, Link: s.RoomsURL + q.Room.ID.String()})
	if err != nil {
		return err
	}
	if !strings.Contains(card.Body, strings.TrimRight(quote, "\n")) { // nobody may approve what they cannot see
		return fault.Field("detail", "must fit in a message of %d bytes (room.message_size)", s.Timeline.MaxBody())
	}
	q.ID, q.itemNo, q.Position = card.ID, card.No, card.Position
	if err := insertQuestion(tx, q); err != nil {
		return err
	}
	for _, p := range approvers {
		if err := s.Notify(tx, p.ID, q); err != nil {
			return err
		}
	}
	tx.Hint(func() { s.Hub.Wake(Changed{}) })
	return s.Timeline.QuestionChanged(tx, q.orderID)
}

// newCode is random, so that a typo hardly names another question. It has only digits, which no phone corrects.
func newCode(tx store.Reader, roomNo int64) (string, error) {
	code := strconv.Itoa(100 + rand.IntN(900))
	for {
		code += strconv.Itoa(rand.IntN(10))
		_, err := selectByCode(tx, roomNo, code)
		if taken, err := store.Found(err); !taken {
			return code, err
		}
	}
}

// names lists a few users in Markdown.
func names(users []room.Person) string {
	const most = 5
	var list []string
	for _, p := range users[:min(len(users), most)] {
		list = append(list, codeSpan(p.Name))
	}
	if len(users) > most {
		list = append(list, fmt.Sprintf("%d more", len(users)-most))
	}
	return strings.Join(list, " or ")
}

// codeSpan keeps a user's name from being read as Markdown.
func codeSpan(name string) string {
	return "`" + strings.Join(strings.Fields(strings.ReplaceAll(name, "`", "'")), " ") + "`"
}

func isAmong(users []room.Person, id uuid.UUID) bool {
	return slices.ContainsFunc(users, func(p room.Person) bool { return p.ID == id })
}
