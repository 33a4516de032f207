# shellcheck shell=bash
serve
echo 'correct horse battery staple' >passphrase.txt

# Two commands for an agent that never connects are open in the backup, so the restore holds them.
signalbox agents create web-1 --out web-1.env
for task in first second; do
  signalbox commands issue cancel-task --engine celery --task-id $task --deadline 1h --yes || [ $? = 8 ]
done

BACKUP() { echo signalbox-data/backups/*.db; }
ID() { signalbox held list | awk '$2 == "command" { print $1; exit }'; }

before() {
  case $1 in
  'signalbox restore'* | *--restored*) stop_server ;;
  'signalbox secret check'*) serve ;;
  'signalbox recover '*)
    stop_server
    mv signalbox-data/backups saved-backups
    rm -r signalbox-data
    ;;
  esac
}
