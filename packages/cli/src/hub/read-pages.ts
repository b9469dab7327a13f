interface Page {
  /** Absent on the last page. */
  readonly next?: string;
}

/** Reads a host list page by page, so that response size does not grow with the fleet. */
export async function readPages<P extends Page>(
  read: (query: { readonly after?: string }) => Promise<P>,
  join: (before: P, page: P) => P,
): Promise<P> {
  let answer = await read({});
  while (answer.next !== undefined) answer = join(answer, await read({ after: answer.next }));
  return answer;
}
