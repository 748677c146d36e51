// Elements, how they are brought up to date, and how figures are written.

const kSvg = 'http://www.w3.org/2000/svg';

function build(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes || {})) {
    if (name === 'style')
      element.style.cssText = value; // as an attribute the page's own CSP forbids it
    else if (value === true) element.setAttribute(name, '');
    else if (value !== false && value != null) element.setAttribute(name, value);
  }
  // Text only ever becomes a text node: names of keys and clients can't be markup.
  for (const child of children.flat(Infinity))
    if (child != null && child !== false) element.append(child);
  return element;
}

export const h = (tag, attributes, ...children) =>
  build(document.createElement(tag), attributes, children);
export const svg = (tag, attributes, ...children) =>
  build(document.createElementNS(kSvg, tag), attributes, children);

/// Makes `old` what `wanted` is and keeps what is equal, so that focus, selection and scrolling stay.
export function morph(old, wanted) {
  if (
    old.nodeType !== wanted.nodeType ||
    old.nodeName !== wanted.nodeName ||
    old.getAttribute?.('data-key') !== wanted.getAttribute?.('data-key')
  )
    return old.replaceWith(wanted);
  if (old.nodeType !== Node.ELEMENT_NODE) {
    if (old.data !== wanted.data) old.data = wanted.data;
    return;
  }
  for (const {name} of [...old.attributes]) {
    const theirs = old.nodeName === 'DETAILS' && name === 'open'; // what people opened stays open
    if (!theirs && !wanted.hasAttribute(name)) old.removeAttribute(name);
  }
  for (const {name, value} of wanted.attributes) {
    if (old.getAttribute(name) === value) continue;
    if (name === 'style') old.style.cssText = value;
    else old.setAttribute(name, value);
  }
  const next = [...wanted.childNodes];
  while (old.childNodes.length > next.length) old.lastChild.remove();
  next.forEach((child, i) =>
    old.childNodes[i] ? morph(old.childNodes[i], child) : old.append(child),
  );
}

export function show(container, ...children) {
  const wanted = container.cloneNode(false);
  wanted.append(...children.flat(Infinity).filter(Boolean));
  morph(container, wanted);
}

const numbers = new Intl.NumberFormat('en');
export const number = (value) => (value == null ? '–' : numbers.format(value));

export function short(value) {
  if (value == null) return '–';
  if (value < 10000) return number(value);
  const [unit, name] = value < 1e6 ? [1e3, 'k'] : value < 1e9 ? [1e6, 'M'] : [1e9, 'G'];
  return (value / unit).toFixed(value / unit < 100 ? 1 : 0) + ' ' + name;
}

export function bytes(value) {
  if (value == null) return '–';
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  let i = 0;
  while (value >= 1024 && i < units.length - 1) ((value /= 1024), ++i);
  return `${i && value < 100 ? value.toFixed(1) : Math.round(value)} ${units[i]}`;
}

export const percent = (share) => `${Math.round(share * 100)} %`;

export function duration(seconds) {
  if (seconds == null) return '–';
  seconds = Math.max(0, Math.round(seconds));
  if (seconds < 120) return `${seconds} s`;
  if (seconds < 7200) return `${Math.floor(seconds / 60)} min`;
  if (seconds < 172800)
    return `${Math.floor(seconds / 3600)} h ${Math.floor((seconds % 3600) / 60)} min`;
  return `${Math.floor(seconds / 86400)} days`;
}

/// With the date unless it is today.
export function time(ms) {
  const date = new Date(ms);
  return date.toDateString() === new Date().toDateString()
    ? date.toLocaleTimeString('en-GB')
    : date.toLocaleString('en-GB');
}

export const sum = (values) => values.reduce((total, value) => total + value, 0);
export const countSlots = (slots) => sum(slots.map(([first, last]) => last - first + 1));

/// "0–99, 200", or how many there are, where naming them would fill the page.
export function slotsText(slots) {
  const count = countSlots(slots);
  if (slots.length > 4) return `${number(count)} in ${number(slots.length)} ranges`;
  return slots.map(([a, b]) => (a === b ? `${a}` : `${a}–${b}`)).join(', ') || 'none';
}
export const plural = (n, one, many = one + 's') => `${number(n)} ${n === 1 ? one : many}`;
