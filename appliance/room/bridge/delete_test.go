package bridge_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge"
	"signalbox/appliance/room/bridge/chat"
	"signalbox/appliance/room/timeline"
	"signalbox/store"
)

const stillReadable = "can still be read in Signalbox"

func (r *rig) deleteFile(messageID, fileID string) {
	r.deliver(chat.Batch{Events: []chat.Event{{Kind: chat.FileDeleted, MessageID: messageID, FileID: fileID}}})
}

// storedFiles lists the contents of the files in the data directory.
func (r *rig) storedFiles() (contents []string) {
	ok(filepath.WalkDir(r.mediaDir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			contents = append(contents, string(must(os.ReadFile(path))))
		}
		return err
	}))
	return contents
}

func TestAFileDeletedInTheChannelIsErased(t *testing.T) {
	scenario(t, func(r *rig) {
		key, log := chat.File{ID: "F1", Name: "id_rsa", Handle: "hunter2"}, chat.File{ID: "F10", Name: "log.txt", Handle: "the log"}
		first := r.event("U1", chat.Event{Text: "see", Files: []chat.File{key, log}})
		r.event("U2", chat.Event{Files: []chat.File{key}})
		r.deleteFile("", "F1")
		r.deleteFile(first, "F1")
		r.deleteFile(first, "never copied")
		pass(time.Minute)
		r.want(r.inRoom(), "see", "A file was deleted in Chat")
		r.want(r.column(`SELECT attachments FROM room_items WHERE attachments NOT NULL`), "log.txt")
		r.want(r.storedFiles(), "the log")
		r.notOnDisk("id_rsa")
		r.want(r.inChannel())
	})
}

func TestAFileThatStaysInTheRoomIsAnswered(t *testing.T) {
	for name, share := range map[string]func(*rig) (messageID string){
		"from the room": func(r *rig) string {
			upload := must(r.o.Media.Begin(ctx, r.bob, r.room.ID))
			defer upload.Close()
			ok(upload.Add(ctx, "id_rsa", "", strings.NewReader("hunter2")))
			r.post(timeline.Draft{Actor: r.bob, Attachments: must(upload.Save(ctx))})
			return "0"
		},
		"copied without its id": func(r *rig) string {
			return r.event("U1", chat.Event{Files: []chat.File{{Name: "id_rsa", Handle: "hunter2"}}})
		},
		"of a removed user": func(r *rig) string {
			r.link("U1", r.bob)
			id := r.event("U1", chat.Event{Files: []chat.File{{ID: "F1", Name: "id_rsa", Handle: "hunter2"}}})
			ok(r.rooms.RemovePerson(ctx, r.ann, r.room.ID, r.bob.ID))
			return id
		},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(r *rig) {
				r.deleteFile(share(r), "F1")
				r.want(r.saidInChannel(stillReadable), "A file that was deleted")
				r.want(r.storedFiles(), "hunter2")
			})
		})
	}
}

func TestADeletionFromTheHistoryThatIsNotCopiedIsAnswered(t *testing.T) {
	for name, unseen := range map[string]func(*rig, chat.Event){
		"after a pause": func(r *rig, deletion chat.Event) {
			must(r.Update(ctx, r.admin, r.id, bridge.Change{Enabled: new(false)}))
			r.deliver(chat.Batch{Events: []chat.Event{deletion}})
			must(r.Update(ctx, r.admin, r.id, bridge.Change{Enabled: new(true)}))
		},
		"after a repair": func(r *rig, deletion chat.Event) { r.repairAfter(deletion) },
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(r *rig) {
				it := r.say(r.ann, "hunter2")
				unseen(r, from("moderator", changed(chat.Deleted, "0", "")))
				r.want(r.saidInChannel(stillReadable), it.ID.String())
			})
		})
	}
}

func TestTheChannelHearsOfAMessageThatARestoreRevived(t *testing.T) {
	scenario(t, func(r *rig) {
		it := r.say(r.bob, "hunter2")
		backup := filepath.Join(t.TempDir(), "backup.db")
		ok(r.db.Backup(ctx, backup))
		must(r.o.Editor.Delete(ctx, r.bob, it.ID))
		r.remove("bot", "0")
		r.want(r.inChannel())
		r.stop()

		r.build(func(o *store.Options) { must(store.Restore(ctx, backup, o.Path, time.Now())) })
		r.start(r.db.Epoch())
		r.want(r.saidInChannel(stillReadable), it.ID.String())
	})
}

func TestADeletionSaysThatAFormerChannelKeepsTheMessage(t *testing.T) {
	scenario(t, func(r *rig) {
		sent := r.say(r.bob, "hunter2")
		ok(r.Unpair(ctx, r.admin, r.id, r.room.ID))
		for _, it := range []room.Item{r.say(r.bob, "never sent"), sent} {
			must(r.o.Editor.Delete(ctx, r.bob, it.ID))
		}
		r.want(r.notices("paired with before"), "Delete it there too")
	})
}
