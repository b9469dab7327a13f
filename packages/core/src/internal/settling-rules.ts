export { explainSettlingRule, settlingRules } from '../rotation/callers/settling-rules.ts';
