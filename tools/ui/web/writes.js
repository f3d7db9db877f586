// The forms that change the cluster. A write outlives its form and its page, so its result is always shown.
import { html, notify, refresh, useRef, useState } from "./core.js";
import { sentence, visible } from "./format.js";
import { Banner, closeDialog, Dialog, Icon } from "./parts.js";

/** With these, the console did not respond, broke down, or got no confirmation from the cluster. */
const UNSURE_STATUSES = [0, 500, 504];

function failureOf(error, subject, done) {
  const cause = sentence(error.message);
  return UNSURE_STATUSES.includes(error.status)
    ? { tone: "warn", title: `${subject} may have been ${done}. Check before you try again.`, text: cause }
    : { tone: "bad", title: `${subject} was not ${done}.`, text: cause };
}

/**
 * A button that opens a form. `run` gets the form's fields, and returns the text for its success. `subject` gets them
 * too, and returns "The topic orders" or the like; `done` is then "created". After a success, the page goes to `next`.
 * The form keeps its fields until the write has succeeded, or the user cancels it.
 */
export function Action({ label, verb, icon, isDangerous, subject, done, run, next, children }) {
  const [state, setState] = useState(null);
  const form = useRef();
  const submit = async (event) => {
    event.preventDefault();
    const dialog = event.target.closest("dialog");
    const fields = Object.fromEntries(new FormData(event.target));
    const name = visible(subject(fields));
    const startedAt = location.hash;
    setState({ isBusy: true });
    const dismiss = notify(`${name} is being ${done}. Waiting for the cluster…`, { isPending: true });
    try {
      notify(await run(fields));
      dialog.close();
      setState(null);
      if (next && location.hash === startedAt) location.assign(next);
    } catch (error) {
      const failure = failureOf(error, name, done);
      setState({ failure });
      if (!dialog.open || !dialog.isConnected) notify(failure.text, failure);
    }
    dismiss();
    refresh();
  };
  const open = () => (form.current ? form.current.closest("dialog").showModal() : setState({}));
  return html`
    <button onClick=${open}>${icon && html`<${Icon} name=${icon} />`}${label}</button>
    ${
      state &&
      html`
      <${Dialog} title=${label} onClose=${() => setState((old) => (old?.isBusy ? old : null))}>
        <form ref=${form} onSubmit=${submit} autocomplete="off" spellcheck=${false}>
          ${children}
          ${state.failure && html`<${Banner} ...${state.failure}>${state.failure.text}<//>`}
          <div class="tools">
            ${state.isBusy && html`<span class="waiting" role="status"><i class="spinner" />Waiting for the cluster…</span>`}
            <button type="button" onClick=${closeDialog}>${state.isBusy || state.failure?.tone === "warn" ? "Close" : "Cancel"}</button>
            <button class=${isDangerous ? "danger" : "primary"} disabled=${state.isBusy}>${verb}</button>
          </div>
        </form>
      <//>`
    }`;
}
