// Keeps a view current. Polling, unlike watches, costs a server the same however busy a znode is.

/**
 * Runs `task` now and then after each interval, never twice at once, and not while the tab is
 * hidden. Returns a function that starts the next run early.
 * @param {AbortSignal} signal Ends the polling.
 * @param {() => number} intervalMs
 * @param {() => Promise<unknown>} task
 * @param {(error: unknown) => void} onError
 */
export function poll(signal, intervalMs, task, onError) {
  let [isRunning, isDue, timer] = [false, false, 0];
  async function run() {
    clearTimeout(timer);
    isDue = isRunning;
    if (isRunning || signal.aborted || document.hidden) return;
    isRunning = true;
    await task().catch((error) => signal.aborted || onError(error));
    isRunning = false;
    timer = setTimeout(run, isDue ? 0 : intervalMs());
  }
  document.addEventListener("visibilitychange", run, { signal });
  queueMicrotask(run);
  return () => void run();
}
