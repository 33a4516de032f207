package roomrunner

import (
	"context"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/kit/truncate"
	"signalbox/appliance/room"
)

// reportGrace is how long a stopping runner tries to deliver outcomes. The rest count as interrupted at its next start.
const reportGrace = 5 * time.Second

// maxArgs bounds the bytes of ROOM_ARGS, because the system refuses to start a program with a very long variable.
const maxArgs = 64 << 10

// job is one run on this machine.
type job struct {
	*runner
	in    *room.RunInput
	token secret.Text
	log   zerolog.Logger

	cancel  context.CancelCauseFunc
	timeout *pausableTimer
	scratch atomic.Pointer[string] // its directory, once that exists

	diagnostics  string // the end of a failed command's output
	mayBeRunning bool   // there is no evidence that all its processes are gone
	exitStatus   int
}

// failure is an error for which the room has its own notice.
type failure room.RunFailure

func (f failure) Error() string { return strings.ReplaceAll(string(f), "_", " ") }

// execute runs the command in a scratch directory and collects its reply.
func (j *job) execute(ctx context.Context) (out reply, err error) {
	defer j.timeout.stop()
	if j.MayRun != nil {
		if err := j.MayRun(ctx); err != nil {
			return out, err
		}
	}
	scratch, err := os.MkdirTemp("", "signalbox-run-")
	if err != nil {
		return out, err
	}
	defer func() {
		if err := os.RemoveAll(scratch); err != nil {
			j.log.Warn().Err(err).Msg("cannot remove the scratch directory")
		}
	}()
	inDir, outDir, tmpDir := filepath.Join(scratch, "in"), filepath.Join(scratch, "out"), filepath.Join(scratch, "tmp")
	if err := errors.Join(os.Mkdir(inDir, 0o700), os.Mkdir(outDir, 0o700), os.Mkdir(tmpDir, 0o700)); err != nil {
		return out, err
	}
	j.scratch.Store(&scratch)
	j.fetchAttachments(ctx, inDir)
	stdin, err := prompt(j.in, j.JSON, j.Conversation)
	if err != nil {
		return out, err
	}
	env := slices.Concat([]string{"TMPDIR=" + tmpDir}, j.Env, j.variables(),
		[]string{"ROOM_INPUT_DIR=" + inDir, "ROOM_OUTPUT_DIR=" + outDir, "ROOM_PROGRESS=" + filepath.Join(scratch, progressFile)})
	result, err := runProcess(ctx, j.Command, env, stdin, scratch)
	j.mayBeRunning = result.mayBeRunning
	j.exitStatus = result.exitStatus
	j.logLeftovers(result)
	stderr := result.stderr
	if stderr != "" {
		j.log.Info().Str("stderr", j.clean(stderr)).Msg("command output")
	}
	flooded := errors.Is(err, failure(room.RunTooLong))
	stdout := j.clean(result.stdout)
	if err != nil && (!flooded || stdout == "") {
		j.diagnostics = j.clean(stderr) + "\n" + lastBytes(stdout)
		if stdout != "" { // some programs print their errors there
			j.log.Info().Str("stdout", lastBytes(stdout)).Msg("command output")
		}
		return out, err
	}
	if j.Conversation && strings.Trim(stdout, "` \n") == passReply {
		stdout = ""
	}
	out = j.collect(outDir)
	out.text, out.flooded = stdout, flooded
	out.mayBeRunning = j.mayBeRunning
	if out.body() == "" && len(out.files) == 0 {
		return out, failure(room.RunNoOutput)
	}
	return out, nil
}

func (j *job) logLeftovers(result processResult) {
	switch {
	case result.mayBeRunning && result.stopped:
		j.log.Warn().Msg("the program was stopped, but some of its processes may still be running")
	case result.mayBeRunning:
		j.log.Info().Msg("the program has exited; any background processes are left running")
	}
	if result.streamErr != nil {
		j.log.Warn().Err(result.streamErr).Msg("background processes may die when they print; redirect their output to a file")
	}
}

func (j *job) variables() []string {
	in, m := j.in, j.in.Message
	return []string{
		"ROOM_AGENT=" + in.Agent,
		"ROOM_ID=" + in.RoomID.String(),
		"ROOM_NAME=" + in.RoomName,
		"ROOM_THREAD_ID=" + in.ThreadID.String(),
		"ROOM_CONVERSATION_ID=" + in.ConversationID.String(),
		"ROOM_MESSAGE_ID=" + m.ID.String(),
		"ROOM_SENDER=" + m.Sender,
		"ROOM_SENDER_ID=" + m.SenderID,
		"ROOM_SENDER_KIND=" + string(m.SenderKind),
		"ROOM_REQUESTER=" + in.Requester.Name,
		"ROOM_REQUESTER_ID=" + in.Requester.ID,
		"ROOM_VERB=" + in.Verb,
		"ROOM_ARGS=" + truncate.Bytes(strings.ReplaceAll(in.Args, "\x00", ""), maxArgs),
		"ROOM_QUESTION_ID=" + in.QuestionID,
		"ROOM_MCP_URL=" + j.Client.Endpoint + "/mcp",
		"ROOM_OPS_URL=" + j.Client.Endpoint + j.agentPath("/ops"),
		"ROOM_TOKEN=" + j.token.Reveal(),
	}
}

// clean makes output plain text without credentials. They are redacted twice, since rendering may split them or join their parts.
func (j *job) clean(output string) string {
	credentials := strings.NewReplacer(j.token.Reveal(), "[redacted]", j.Client.Token.Reveal(), "[redacted]")
	output = credentials.Replace(render(credentials.Replace(output)))
	return strings.TrimLeft(strings.TrimRight(output, " \t\n"), "\n")
}

var secretVariable = regexp.MustCompile(`(?is)^[^=]*(?:key|token|secret|pass)[^=]*=(.{6,})`)

// detail tells the agent's owner why the run failed. Programs tend to quote the API key that was refused.
func (j *job) detail(err error) string {
	return j.withoutSecrets(err.Error() + "\n" + j.diagnostics)
}

func (j *job) withoutSecrets(text string) string {
	text = j.clean(text)
	for _, variable := range j.Env {
		match := secretVariable.FindStringSubmatch(variable)
		if match != nil {
			text = strings.ReplaceAll(text, match[1], "[redacted]")
		}
	}
	return text
}

// report gives the server the one outcome of the run.
func (j *job) report(serving context.Context, out reply, err error) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(serving))
	defer cancel()
	stop := context.AfterFunc(serving, func() {
		loop.Sleep(ctx, clock.System(), reportGrace)
		cancel()
	})
	defer stop()
	if !j.deliver(ctx, serving, out, err) {
		return
	}
	if !errors.Is(err, errEnded) && j.isUnknown(ctx) {
		j.reportUnknown(ctx, out, err)
		return
	}
	j.log.Info().Msg("run was stopped, or already has its outcome")
}

// deliver sends the reply or the failure, and reports whether the server refused it because the run is not open.
func (j *job) deliver(ctx, serving context.Context, out reply, err error) (closed bool) {
	reason := failure(room.RunFailed)
	if err == nil {
		err, reason = j.post(ctx, out), failure(room.RunRefused)
	}
	switch {
	case err == nil:
		j.log.Info().Msg("run answered")
		return false
	case hasEnded(err):
		return true
	case errors.Is(err, errEnded):
		return j.fail(ctx, room.RunReport{ID: j.in.ID, Reason: room.RunInterrupted}) // The thread is waiting to hear what the stop did.
	case errors.As(err, &reason):
	case serving.Err() != nil:
		reason = failure(room.RunInterrupted)
	}
	level := zerolog.WarnLevel
	if reason == failure(room.RunNoOutput) {
		level = zerolog.InfoLevel
	}
	j.log.WithLevel(level).Err(err).Str("reason", string(reason)).Msg("run ended without a reply")
	return j.fail(ctx, room.RunReport{ID: j.in.ID, Reason: room.RunFailure(reason), Detail: j.detail(err)})
}

func (j *job) fail(ctx context.Context, report room.RunReport) (closed bool) {
	report.ProcessesGone = !j.mayBeRunning
	report.ExitStatus = j.exitStatus
	err := j.call(ctx, http.MethodPost, j.agentPath("/runs/fail"), report, nil, nil)
	if err != nil && !hasEnded(err) {
		j.log.Warn().Err(err).Msg("cannot report the run; the server will post that it has no result")
	}
	return hasEnded(err)
}
