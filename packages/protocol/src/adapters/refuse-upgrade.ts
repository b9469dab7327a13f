export { refuseUpgrade } from '@rollcall/platforms/internal/exchange';
