// With PAUSE set, it tells the test that it is halfway, and waits for the test's answer.
'use strict';
const {once} = require('events');

module.exports = async function halfway() {
  if (!process.env.PAUSE) return;
  console.log('halfway');
  await once(process.stdin, 'data');
};
