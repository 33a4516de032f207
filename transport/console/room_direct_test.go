package console_test

import (
	"slices"
	"sync"
	"testing"

	"signalbox/appliance/appliancetest/sample"
	"signalbox/transport/api/shape"
)

func TestDirectChats(t *testing.T) {
	t.Parallel()
	r := newRoomRig(t)
	bot := r.s.RoomAgent("help-bot").AgentID.String()
	agent := "/room-agents/" + bot
	r.mia.get(agent).shows("Direct chat")
	chat := r.mia.post(agent + "/chat").shows("Chat with help-bot private").path
	var room shape.RoomDetail
	if r.s.Do("GET", chat, nil, 200, &room); room.ChannelType != "direct" {
		t.Errorf("the chat is of type %s", room.ChannelType)
	}
	r.ben.get(chat).is(404)
	r.ada.post(r.support+"/agents/new", "agent_ids", bot).shows()
	if r.mia.post(r.support+"/chat", "with", bot).path != chat || r.ada.post(agent+"/chat").shows().path == chat {
		t.Error("each user has one chat with an agent")
	}
	r.mia.post(chat+"/people/new", "email", sample.BenEmail).shows()
	if r.mia.post(agent+"/chat").shows().path == chat {
		t.Error("a chat with a third member was opened")
	}
	signedIn(t, r.s, "viewer").post(agent + "/chat").is(403)

	r.s.Do("GET", r.support, nil, 200, &room)
	ben, mia := room.People[1].PersonID, room.People[2].PersonID
	chat = r.mia.post(r.support+"/chat", "with", ben).shows("Mia Lindqvist, Ben Okafor private").path
	if r.ben.post(r.support+"/chat", "with", mia).path != chat {
		t.Error("two users share one chat")
	}
	r.mia.post(r.support+"/chat", "with", mia).is(422, "another member")
}

func TestSimultaneousClicksOpenOneChat(t *testing.T) {
	t.Parallel()
	r := newRoomRig(t)
	button := "/room-agents/" + r.s.RoomAgent("help-bot").AgentID.String() + "/chat"
	chats := make([]string, 6)
	var clicks sync.WaitGroup
	for i := range chats {
		clicks.Go(func() { chats[i] = r.mia.post(button).shows().path })
	}
	clicks.Wait()
	if chats = slices.Compact(chats); len(chats) != 1 {
		t.Errorf("the clicks opened %q", chats)
	}
}
