import { createContext } from 'preact';
import { useContext } from 'preact/hooks';
import type { HubClient } from '../api/hub-client.ts';
import type { Answer } from '../api/routes.ts';
import type { Browser } from '../browser.ts';

export type Session = Answer<'showSession'>;

/** What every page needs. It stays the same until the session ends. */
export interface Services {
  readonly browser: Browser;
  readonly hub: HubClient;
  readonly session: Session;
  /** Receives an event for each topic that has changed at the hub. */
  readonly changes: EventTarget;
}

export const ServicesContext = createContext<Services | null>(null);

export function useServices(): Services {
  const services = useContext(ServicesContext);
  if (services === null) throw new Error('a page was rendered without a session');
  return services;
}
