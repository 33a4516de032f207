// One tab of the browser watches all of the person's rooms: it counts the unread in its title and notifies of mentions. Only one,
// since a browser opens six connections to a host. Both need HTTPS or localhost.

const notifying = () => window.Notification?.permission === 'granted' && !kept.signalboxMuted;

function showBell() {
  const bell = $('#notify');
  if (!bell || !navigator.locks || !window.Notification) return;
  bell.hidden = false;
  bell.disabled = Notification.permission === 'denied';
  bell.title = bell.disabled ? 'Allow notifications for this site in the browser' : notifying() ? 'Turn notifications off' : 'Be notified when somebody mentions you';
  $('span', bell).textContent = bell.disabled ? 'Notifications blocked' : notifying() ? 'Notifying' : 'Notify me';
  bell.onclick = async () => {
    keep('signalboxMuted', notifying() && 'yes');
    await Notification.requestPermission();
    showBell();
  };
}

function notify({room_id: room, name, last_mention: message}) {
  if (!notifying() || kept.signalboxLookingAt === room && !message.thread_id) return; // a reply may be folded away
  try {
    const notification = new Notification(`${message.sender.name} in ${name}`, {body: message.body.slice(0, 200), tag: room});
    notification.onclick = () => { focus(); location.assign(roomURL(room, `#${message.position}`)); };
  } catch { /* phones notify only through a service worker */ }
}

async function watchMentions() {
  const title = document.title;
  let told; // the last mention in each room that is no news
  for (let mark = 'none', failures = 0; ;) {
    const answer = await fetch(`${base}unread?mark=${mark}&wait=20`, {headers: {'HX-Request': 'true'}, signal: AbortSignal.timeout(35000)})
      .then(answer => answer.ok && answer.json()).catch(() => {});
    if (!answer) {
      await pause(failures++);
      continue;
    }
    ({mark} = answer);
    failures = 0;
    for (const room of answer.rooms) if (told && room.last_mention?.position > (told.get(room.room_id) ?? 0)) notify(room);
    told = new Map(answer.rooms.map(room => [room.room_id, room.head]));
    const unread = answer.rooms.reduce((sum, room) => sum + (kept.signalboxLookingAt === room.room_id ? 0 : room.unread), 0);
    document.title = unread ? `(${unread > 99 ? '99+' : unread}) ${title}` : title;
    await pause(1); // busy rooms are summed up
  }
}

function noteLooking({type} = {}) {
  if (type !== 'pagehide' && !document.hidden && document.hasFocus()) keep('signalboxLookingAt', roomLog && chat.dataset.room);
  else if (kept.signalboxLookingAt === chat?.dataset.room) keep('signalboxLookingAt', '');
}

for (const type of ['focus', 'blur', 'pagehide']) addEventListener(type, noteLooking);
noteLooking();
showBell();
navigator.locks?.request('signalbox-mentions', watchMentions);
