// Package refusal remembers why agents and daemons were turned away, for the operator who wonders where they are. The peer
// itself is told little, on purpose. Nothing is stored: a peer that is still refused after a restart soon comes again.
package refusal

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/clock"
)

// Reason says what is wrong and what to do about it. It never holds a credential.
type Reason struct {
	Cause  string // a fixed word, for filtering logs
	Why    string // a clause, without a full stop
	Remedy string // a sentence
	// Lasting is for a reason that a connection which begins well does not disprove.
	Lasting bool
}

// CauseClock is the cause of refusing a frame that is well signed, but at a time too far from ours.
const CauseClock = "clock"

// CauseToken is the cause of refusing a peer whose token the server does not accept.
const CauseToken = "token"

// Refusal is one time that a peer was turned away.
type Refusal struct {
	Reason
	Peer      uuid.UUID // who it is, or says it is; uuid.Nil when that is not known
	Name      string    // of a peer whose credential was recognized; otherwise empty
	Transport string
	Remote    string

	at time.Time
}

const (
	keptFor = time.Hour
	// unknownKeptFor is a little more than the longest pause of a refused agent.
	unknownKeptFor = 15 * time.Minute
	maxPeers       = 4096
	maxOfPeer      = 8
)

// Book keeps the latest refusal of each peer, cause and address. Safe for concurrent use. A nil Book keeps nothing.
type Book struct {
	clock clock.Clock
	tell  func(Refusal)

	mu    sync.Mutex
	peers map[uuid.UUID][]Refusal // newest first
}

// NewBook returns an empty book that passes every refusal on to tell.
func NewBook(c clock.Clock, tell func(Refusal)) *Book {
	return &Book{clock: c, tell: tell, peers: map[uuid.UUID][]Refusal{}}
}

// Note records a refusal.
func (b *Book) Note(r Refusal) {
	if b == nil {
		return
	}
	b.tell(r)
	r.at = b.clock.Now()
	b.mu.Lock()
	defer b.mu.Unlock()
	list, known := b.peers[r.Peer]
	if !known && len(b.peers) == maxPeers {
		for peer := range b.peers { // any will do: one that is still refused is noted again
			delete(b.peers, peer)
			break
		}
	}
	list = slices.DeleteFunc(list, func(old Refusal) bool { return old.Cause == r.Cause && old.Remote == r.Remote })
	b.peers[r.Peer] = slices.Insert(list[:min(len(list), maxOfPeer-1)], 0, r)
}

// Admitted forgets why the peer was refused at this address. Its processes on other machines may still be.
func (b *Book) Admitted(peer uuid.UUID, remote string) {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if list, known := b.peers[peer]; known {
		b.peers[peer] = slices.DeleteFunc(list, func(r Refusal) bool { return r.Remote == remote && !r.Lasting })
	}
}

// Explain describes the recent refusals of a peer, newest first.
func (b *Book) Explain(peer uuid.UUID, name string) (sentences []string) {
	if peer == uuid.Nil {
		return nil
	}
	for _, r := range b.recent(peer, keptFor) {
		who := "A caller with the id of " + name
		if r.Name != "" {
			who = "Agent " + name
		}
		sentences = append(sentences, b.sentence(who, r))
	}
	return sentences
}

// ExplainUnknown describes the refusals of unknown callers since a missing peer was last seen, one for each cause. It leaves
// their addresses out, because they may belong to a project that the reader cannot see.
func (b *Book) ExplainUnknown(name string, lastSeen *time.Time) (sentences []string) {
	told := map[string]bool{}
	for _, r := range b.recent(uuid.Nil, unknownKeptFor) {
		if told[r.Cause] || lastSeen != nil && r.at.Before(*lastSeen) {
			continue
		}
		told[r.Cause] = true
		sentences = append(sentences, fmt.Sprintf("An unknown caller was refused %s ago (%s): %s. It may be %s; the server's log has its address. %s",
			b.age(r), r.Transport, r.Why, name, r.Remedy))
	}
	return sentences
}

// ExplainStrangers describes the latest refusals of peers that are not known, newest first, and calls each of them who.
func (b *Book) ExplainStrangers(who string, known func(uuid.UUID) bool) (sentences []string) {
	if b == nil {
		return nil
	}
	var latest []Refusal
	b.mu.Lock()
	for peer, list := range b.peers {
		if len(list) > 0 && b.age(list[0]) <= unknownKeptFor && !known(peer) {
			latest = append(latest, list[0])
		}
	}
	b.mu.Unlock()
	slices.SortFunc(latest, func(x, y Refusal) int { return y.at.Compare(x.at) })
	for _, r := range latest[:min(len(latest), maxOfPeer)] {
		sentences = append(sentences, b.sentence(who, r))
	}
	return sentences
}

func (b *Book) sentence(who string, r Refusal) string {
	return fmt.Sprintf("%s was refused %s ago (%s, from %s): %s. %s", who, b.age(r), r.Transport, r.Remote, r.Why, r.Remedy)
}

// Latest returns the newest refusal for a cause of any peer whose credential was recognized, and its time.
func (b *Book) Latest(cause string, within time.Duration) (latest Refusal, at time.Time, found bool) {
	if b == nil {
		return Refusal{}, time.Time{}, false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, list := range b.peers {
		for _, r := range list {
			if r.Cause == cause && r.Name != "" && b.age(r) <= within && (!found || r.at.After(latest.at)) {
				latest, found = r, true
			}
		}
	}
	return latest, latest.at, found
}

// LastOf returns a peer's newest refusal, unless that came before the time.
func (b *Book) LastOf(peer uuid.UUID, since time.Time) (last Refusal, found bool) {
	list := b.recent(peer, keptFor)
	if peer == uuid.Nil || len(list) == 0 || list[0].at.Before(since) {
		return Refusal{}, false
	}
	return list[0], true
}

// Lately returns the newest refusal of each peer that gave its id, if that was within the span.
func (b *Book) Lately(within time.Duration) map[uuid.UUID]Refusal {
	if b == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	latest := map[uuid.UUID]Refusal{}
	for peer, list := range b.peers {
		if peer != uuid.Nil && len(list) > 0 && b.age(list[0]) <= within {
			latest[peer] = list[0]
		}
	}
	return latest
}

// At is when it happened.
func (r Refusal) At() time.Time { return r.at }

func (b *Book) recent(peer uuid.UUID, within time.Duration) []Refusal {
	if b == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(b.peers[peer]), func(r Refusal) bool { return b.age(r) > within })
}

func (b *Book) age(r Refusal) time.Duration {
	return max(b.clock.Now().Sub(r.at), 0).Round(time.Second)
}
